"""The search for edits with which one pod gets a node. It combines the edits of many remedies.

Begin with `remedy.py`. `edit_sets.py` collects the edits, and `search.py` schedules the pod with
each set of them.
"""
