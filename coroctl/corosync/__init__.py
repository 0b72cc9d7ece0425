"""The bindings to corosync as release 0.1 had them, kept for other programs (docs/stability.md).

New programs use `pycorosync`, which has the same modules and more calls. These raise subclasses of `CoroctlError`.
A call blocks for as long as corosync does. Use a connection on one thread at a time.
"""
