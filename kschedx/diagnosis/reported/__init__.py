"""Reads what the real scheduler and the kubelets report about a pod.

kschedx computes its own result for a pod, the "replay", but the cluster's own words confirm that
result, or are the only evidence. Start with `agreement.py`, which parses the scheduler's message
and compares it with the replay. `recorded.py` translates that message into plain words.
"""
