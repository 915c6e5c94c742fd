"""How edits are tested, and what the remedies and the rules know about a problem.

Begin with `incident.py`. `outcomes.py` simulates edits in the cluster as it is, and `goal.py`
simulates them together with the user's change.
"""
