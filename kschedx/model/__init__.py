"""The data model of a cluster: its objects, how they are read and saved, and facts about add-ons.

Code belongs here if it needs no scheduler and no simulation. Start with `snapshot/snapshot.py`: a
snapshot holds the objects of a cluster at one moment.

- `api`: Python types for Kubernetes objects.
- `snapshot`: reads objects from a cluster, from files or from pasted text, and saves them.
- `cluster`: facts that are derived from a snapshot, such as the free resources of each node.
- `ecosystem`: facts about add-ons, clouds and tools.
- `repository`: finds and renders the manifests in a source repository, such as Helm charts.
- `cel`: an implementation of CEL, the language of device selectors.
"""
