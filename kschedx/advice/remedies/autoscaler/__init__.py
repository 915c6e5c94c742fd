"""The fixes with which Cluster Autoscaler or Karpenter adds a node for a Pending pod.

They change a node pool, as by raising its maximum, or let the pod tolerate the pool's taints. Begin
with `remedy.py`. `pools.py` collects the changes for both autoscalers, and `node_groups.py`
searches those of Cluster Autoscaler.
"""
