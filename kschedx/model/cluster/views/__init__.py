"""The immutable views of a cluster, a node and a pod that scheduling rules read."""
