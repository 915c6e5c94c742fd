"""Answers "will the autoscaler add a node for this Pending pod, and if not, why?" in words.

The models of Karpenter and Cluster Autoscaler in `kschedx.replay.autoscalers` make a forecast.
`events.py` corrects it with what the real autoscaler has reported, and `report.py` holds the
result. `rows.py` and `refusal.py` word it for the answer. Start with `report.py`.
"""
