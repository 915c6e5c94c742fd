"""Parses the kubectl commands of a script, and reproduces what each edits, generates or prints.

`kschedx try kubectl ...` never runs that command, so what kubectl does on the client side is
implemented here. Start with `reader.py`, which turns a line into commands that can be simulated.
`flags.py` lists the verbs and flags that are understood.
"""
