"""Every alarm, reason and event as one row: code, severity, typed fields, sentence and advice. Pure.

The core and the daemon emit a code with fields. Only `row.fill` makes a sentence of them, and nothing parses one.
"""
