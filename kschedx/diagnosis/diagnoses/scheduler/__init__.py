"""Diagnoses about the scheduler itself, and about pods whose result kschedx cannot determine.

kschedx *replays* the scheduler: it computes what the real one would decide. Start with `fits.py`,
for a pod that fits in the replay but is Pending. `held_back.py`, `other_schedulers.py` and
`volcano.py` cover gates, gangs and other schedulers. `undecided.py` and `not_replayed.py` cover a
replay that has no result or is not possible.
"""
