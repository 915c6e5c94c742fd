"""Finds out whose fault it is that a pod is stuck, once a diagnosis has said what blocks it.

A diagnosis may say that a node has a startup taint. A "lead" goes one step further: the agent that
should remove the taint keeps crashing. The search also works for products that kschedx does not
know. Start with `lead.py` for the result, then `actors.py`, which finds the responsible component,
and `blame.py`, which says what is wrong with it.
"""
