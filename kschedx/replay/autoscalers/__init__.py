"""Models of Karpenter and Cluster Autoscaler that predict whether a pod gets a new node.

Start with `autoscaler.py`, the interface of the models, and `scale_up.py`, their answer for one
pod. `factory.py` detects which autoscaler a cluster has. The models are in `karpenter_answer.py`
and `cluster_autoscaler/answers.py`.
"""
