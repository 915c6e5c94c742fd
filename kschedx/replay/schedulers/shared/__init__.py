"""Code that the models of several schedulers have in common.

The models are in the sibling folders `kube`, `legacy` (kube-scheduler 1.11) and `volcano`. Start
with `plugin_rules.py`, which runs filter plugins on a node, or with `priority_queue.py`, the
scheduling queue of simulations.
"""
