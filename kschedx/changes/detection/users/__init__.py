"""Finds what a change takes away, and the objects that need it, for any kind.

Start with `taken.py`, which says what goes: an object, its content, a key, a port or a label.
`search.py` finds the objects that name it, among those of `objects.py`. Each other module words one
kind of result as a `Need` or a doubt, which `detectors/users.py` reports.
"""
