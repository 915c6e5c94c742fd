"""Tests possible fixes in simulations, and holds what is known about the problem to be fixed.

A trial is a set of edits, such as "lower the cpu request", that is simulated to see if it works.
Begin with `search.py`, which describes a problem to the code that proposes edits. `outcomes.py`
simulates edits in the cluster as it is, and `goal.py` together with the user's planned change.
"""
