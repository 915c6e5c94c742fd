"""The remedies: each module proposes one kind of fix, for every command and kind of workload.

Begin with `remedy.py`, which says what a remedy is, and `table.py`, which lists them. A remedy that
needs a search of its own has a folder. `uncordon.py` is a small example.
"""
