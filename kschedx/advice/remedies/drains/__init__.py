"""The fixes for a drain or a node upgrade that gets stuck, usually at a PodDisruptionBudget.

Begin with `remedy.py`, which combines the single remedies in `ways.py` into fixes that work in a
simulation. `manual.py` and `operators.py` have the advice that cannot be simulated.
"""
