"""The fixes for jobs that a queue holds back: Kueue's Workloads, and Volcano's PodGroups.

For Kueue, begin with the search in `kueue.py`. `kueue_steps.py` has the advice that cannot be
tested. For Volcano, read `pod_groups.py`.
"""
