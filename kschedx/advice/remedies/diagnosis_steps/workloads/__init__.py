"""The fixes for a workload that lacks pods for another reason than their scheduling.

Begin with `refusals.py`, which is for pods that the API server refuses to create, for example
because of a quota. `failing_webhooks.py` is for an admission webhook that does not answer.
`states.py` is for workloads that are suspended, or that wait for other pods.
"""
