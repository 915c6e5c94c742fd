"""The search for fixes that each command starts, as for a Pending pod or a stuck rollout.

A search is a subclass of `FixSearch` (`advice/pipeline.py`). It builds the `Problem`, proposes
fixes and simulates them, and keeps whatever it has tried. Open `pod.py` first, for a pod that waits
now (`kschedx why`), and then `risk.py`, for a planned change (`kschedx try` and the simulations).
These two ask the remedies through `pod_remedies.py` and `change_remedies.py`.
"""
