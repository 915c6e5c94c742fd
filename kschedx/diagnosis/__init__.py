"""Explains why a pod does not run, from the results of replaying its scheduler.

Code belongs here if it draws conclusions from a replay. `explain/` finds the diagnosis and whose
fault it is. `rows/` has the labelled lines of which answers consist, such as "Needs: 2 cpu". Start
with `explain/investigation.py`.
"""
