"""A model of kube-scheduler 1.11, which the user selects with `--scheduler legacy`.

That release is older than the plugin framework. It filters nodes with "predicates" and scores them
with "priorities", and a Policy file selects both. Start with `cycle.py`, which schedules one pod.
`policy.py` lists all predicates and priorities.
"""
