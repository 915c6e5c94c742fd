"""The workload kinds, such as Deployment and Job, with one module for each kind.

Their base classes are in `workload.py`.
"""
