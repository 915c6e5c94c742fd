"""Predicts what happens next to a Pending pod: whether waiting, preemption or a new node helps.

Start with outlook.py, which decides between sentences such as "It will fix itself" and "It will not
fix itself". if_pods_leave.py tests whether the pod would fit without certain other pods, and
preemption_rows.py words what preemption does for the pod.
"""
