"""The pod that a workload would really get: its template, and what mutating admission adds.

`new_pod.py` makes that pod. docs/sidecars.md explains the sources of the additions.
"""
