"""Finds every obstacle of a new pod at once, where Kubernetes reports only the first.

A new pod must be admitted, then get a node, and then start. `search.py` has the loop that finds an
obstacle, takes back its culprit, and looks again. `trial.py` tests one pod, and `wording.py` puts
the result into the rows of an answer. `in_cluster.py` sets the loop up for a pod or workload that
is stuck now, and `changes/detection/obstacles.py` for a planned change.
"""
