"""Diagnoses for a pod that is Pending because of where other pods run.

`affinity.py` covers pod affinity, `anti_affinity.py` anti-affinity and host ports, and `spread.py`
topology spread constraints. Open the file for the rule in question. `scope.py` has their shared
helpers.
"""
