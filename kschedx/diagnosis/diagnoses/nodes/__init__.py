"""Diagnoses for a pod that the labels, the taints or the state of the nodes keep Pending.

Start with `labels.py` for a nodeSelector or node affinity, `taints.py` for permanent taints, or
`unavailable.py` for nodes that are cordoned, unhealthy or still starting.
"""
