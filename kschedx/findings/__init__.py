"""The logic of `kschedx check`, which finds the problems that applying manifests would cause.

Each problem is reported as a `Finding` (`findings.py`), under one of the rules in `rules.py`. Start
with `check.py`, which makes the findings. `settings.py`, `baseline.py`, `accept.py` and
`fail_on.py` decide which of them are reported, and which make the command fail.
"""
