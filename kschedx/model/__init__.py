"""The data model of a cluster: its objects, what follows from them, and facts about add-ons.

Code belongs here if it needs no scheduler and no simulation. Start with `snapshot/snapshot.py`: a
snapshot holds the objects of a cluster at one moment.

- `api`: Python types for Kubernetes objects.
- `snapshot`: the objects of a cluster, and what was not read.
- `cluster`: facts that are derived from a snapshot, such as the free resources of each node.
- `ecosystem`: facts about add-ons, clouds and tools.
- `cel`: an implementation of CEL, the language of device selectors.
"""
