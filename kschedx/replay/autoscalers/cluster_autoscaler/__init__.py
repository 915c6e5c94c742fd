"""A replay of Cluster Autoscaler's scale-up, and of other autoscalers that resize node groups.

Upstream: sigs.k8s.io/cluster-autoscaler (1.37), with the defaults of its flags.
"""
