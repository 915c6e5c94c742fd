"""The priorities of kube-scheduler 1.11: the functions that score the nodes that a pod fits.

Each scores a node from 0 to 10, and the node with the highest weighted sum wins. They have nothing
to do with pod priority. Start with `priority.py`, the base class. `legacy/policy.py` has the
default weights.
"""
