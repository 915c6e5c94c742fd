"""Volcano's actions: the steps that one scheduling cycle runs, in the configured order.

`enqueue` admits PodGroups to their queues. `allocate` places their pods on nodes, and `backfill`
places pods without requests. `preempt` evicts pods within a queue, and `reclaim` evicts pods of
other queues. Start with `allocate.py`.
"""
