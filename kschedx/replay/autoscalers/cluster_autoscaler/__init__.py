"""A model of Cluster Autoscaler's scale-up, and of other autoscalers that resize node groups.

It predicts whether a Pending pod gets a new node, and from which group. Start with `answers.py`.
`groups.py` finds the node groups, `templates.py` works out what a new node of each would look like,
and `orchestrator.py` replays the autoscaler's loop for all waiting pods.

Upstream: sigs.k8s.io/cluster-autoscaler (1.37), with the defaults of its flags.
"""
