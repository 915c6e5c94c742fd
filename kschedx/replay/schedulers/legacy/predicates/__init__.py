"""The predicates of kube-scheduler 1.11: the checks that decide whether a pod fits a node.

Each is a class with upstream's name. Its `prepare` runs once for a pod, and its `filter` yields the
reasons to reject one node. Start with `general.py`. `legacy/policy.py` has the order in which the
predicates run.
"""
