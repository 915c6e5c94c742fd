"""The remedies: each module proposes one kind of fix, such as to tolerate a taint.

A remedy only proposes edits; its caller simulates, judges and describes them. So one remedy serves
every command and every kind of workload. Open `remedy.py` first, which says what a remedy is, and
then `table.py`, which lists them. `uncordon.py` is a small example. A remedy that needs a search of
its own has a folder.
"""
