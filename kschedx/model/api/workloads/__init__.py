"""API types for the workload kinds, such as Deployment and Job, with one module for each kind.

Besides its fields, each class answers common questions, such as how many pods a rollout may add, so
that other code does not have to test for the kind. Start with the base classes in `workload.py` and
`rollable.py`, and then read `deployment.py` as an example.
"""
