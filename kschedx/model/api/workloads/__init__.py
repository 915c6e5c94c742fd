"""The workload kinds, such as Deployment and Job. Their base classes are in `workload.py`."""
