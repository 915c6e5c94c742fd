"""The search for edits, such as a toleration or a lower request, that get a Pending pod a node.

A node can reject a pod for several causes, so the search combines the edits of many kinds of fixes.
Begin with `remedy.py`. `edit_sets.py` collects the edits, and `search.py` schedules the pod with
each set of them.
"""
