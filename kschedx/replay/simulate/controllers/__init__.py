"""Models of the Kubernetes controllers, which drive the simulation of a rollout or a drain.

Only the parts that create, replace and delete pods and their claims are modelled. Begin with
`controller.py`, which has the base class, and then `replicaset.py`, a simple example. `kinds.py`
says which controller runs each kind of workload.
"""
