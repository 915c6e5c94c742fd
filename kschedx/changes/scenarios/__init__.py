"""The scenarios that can be simulated: rollouts, drains and failures of nodes.

`rollout/`, `drain/` and `failure.py` each set up one kind of simulation and read its result;
`failure.py` is the shortest. The other modules put into words what all scenarios share, such as why
a pod is missing in the end. Among those, start with `summary.py`.
"""
