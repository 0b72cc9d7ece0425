"""The widgets of release 0.1 that the console no longer uses, kept for other programs (compatibility.md).

Import them from `coroctl_widgets`. They take their colours from the application's theme.
"""
