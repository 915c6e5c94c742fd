"""Simulation of a cluster over time: controllers, scheduling queue, kubelets and evictions.

It answers questions such as "will this rollout finish?" and "which pods does this drain leave
Pending?". Open `run.py` first: its function `run` carries out the actions of a change (`change.py`)
on the mutable state of a cluster (`world.py`), driven by the event loop in `simulation.py`.
`effect.py` and `outcome.py` define the results.
"""
