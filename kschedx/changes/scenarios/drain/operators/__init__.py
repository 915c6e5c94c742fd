"""What operators do about their pods and disruption budgets while a node is drained.

A budget that allows no eviction need not block a drain: CloudNativePG, for example, promotes a
replica when the primary's node is cordoned. Start with `operators.py`, which finds the operator of
each budget. `reaction.py` has the interface of the simulated reactions.
"""
