"""Predicts whether the rollout of one workload completes, and explains why it gets stuck.

Start with `analysis.py`, which combines the simulated runs into one result. `blame.py` and
`undo.py` examine a run that does not complete, `report.py` has the result types, and `summary.py`
puts them into words. The simulator itself is in `replay/simulate`.
"""
