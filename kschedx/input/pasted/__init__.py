"""Reads what people paste: kubectl describe, events, tables and messages of the scheduler.

Such text may be cut, wrapped or mixed with prose, and never shows all fields of an object. It is
split into "scraps", each one thing that was recognized. The scraps about one object are joined into
a "draft", which records the fields that the text leaves unknown. The drafts then become the objects
of a snapshot. Start with `collection.py`, which runs these steps.
"""
