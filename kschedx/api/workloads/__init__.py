"""The kinds that create pods, one per file. Their base classes are in `workload.py`."""
