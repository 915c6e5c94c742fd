"""The problems for which commands want fixes, such as a Pending pod or a stuck rollout.

A problem is a subclass of `FixSearch` (`advice/pipeline.py`). It says how possible fixes are
proposed, simulated and put into words in its situation. Open `pod.py` first, for a pod that waits
now (`kschedx why`), and then `risk.py`, for a planned change (`kschedx try` and the simulations).
These two describe the trouble to the remedies, which propose the fixes, as an incident: see
`pod_remedies.py` and `change_remedies.py`.
"""
