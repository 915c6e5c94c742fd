"""Compute what Kueue would decide: which Workloads get quota, and why the others wait.

Open replay.py first: its `replay_admission` is the entry point, and returns the types of
results.py. controllers.py builds Kueue's state from the cluster's objects, and cycle.py runs its
scheduler, with the help of flavors.py and preemption.py.
"""
