"""Puts a fix into words: its action, such as "Uncordon n1", and the labelled rows below that.

The rows have labels such as Result, Harm and Note. Begin with `fixes.py`, which assembles them.
"""
