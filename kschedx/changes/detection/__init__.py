"""Answers "is this change safe?" by finding the risks and doubts of a simulated change.

A risk is harm that the change would or may do, such as an outage. A doubt is something that was not
read or simulated, and could hide a risk. All commands share this code, whether the change is a
rollout, a drain, a script or a set of manifests.

Start with `result.py`, which holds the facts of a simulation. Each module in `detectors/` reads
those facts and yields one kind of risk.
"""
