"""Finds the links between objects that a change breaks.

A link is a field of one object that must agree with another object: a port, a name or a selector.
Start with `table.py`, which lists the kinds of links, and `resolver.py`, which resolves them before
and after a change. `link.py` has the types, and `cluster.py` and `change.py` what a row can look
at. Each other module has the rows for one subject.
"""
