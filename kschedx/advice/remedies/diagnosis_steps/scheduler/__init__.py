"""The fixes for a pod whose problem lies with its scheduler, or whose scheduling was not replayed.

Begin with `decision.py`, which covers gates, gangs, and silent or unknown schedulers. `volcano.py`
is for Volcano's pod groups. `not_replayed.py` and `usual_steps.py` give advice from the scheduler's
recorded message alone, if the input lacks the nodes or some fields.
"""
