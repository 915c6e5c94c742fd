"""The fixes that add nodes: which kind of node the Pending pods need, and how many.

Begin with `remedy.py`. `models.py` chooses the node to copy. `counts.py` finds the number for pods
that wait now, and `more_room.py` the number that a rollout or a drain needs.
"""
