"""Tests proposed edits in simulations, which gives each fix its `Trial`.

Begin with `remedy_search.py`, which is what a remedy sees of a search. `outcomes.py` simulates
edits in the cluster as it is, and `goal.py` together with the user's planned change. `search.py`
has the loop that tests proposals in turn, and `review.py` applies the rules to them.
"""
