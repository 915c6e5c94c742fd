"""A model of the Argo Rollouts controller, for simulating canary and blue-green updates.

Begin with `state.py`, which defines what one sync reads. `sync.py` makes the decisions of a sync,
with the canary arithmetic in `counts.py`. `controller.py` applies them to the simulated cluster,
and `templates.py` builds the pod templates of the ReplicaSets.
"""
