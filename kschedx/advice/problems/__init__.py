"""The problems that commands ask about: who is to blame, how a fix is tested, and how it is worded.

Begin with `pod.py`, the problem of `why`, and `risk.py`, that of `try` and the simulations. Each
hands an incident to the remedies: `pod_incident.py` and `change_incident.py`.
"""
