"""Volcano's plugins, which make the decisions that its actions carry out.

`order.py` orders PodGroups and chooses the pods to evict, `queues.py` shares the cluster among
queues, and `admission.py` admits PodGroups. `predicates.py` filters nodes, and `scores.py` ranks
them. Read the base class in `volcano/plugin.py` first, which documents the callbacks.
"""
