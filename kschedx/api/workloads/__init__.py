"""The kinds that create pods: their contract in `workload.py`, and one file for each kind."""
