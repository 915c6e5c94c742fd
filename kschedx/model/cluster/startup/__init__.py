"""Whether a pod that has a node can start, and how far its kubelet has come."""
