"""Models of Karpenter and Cluster Autoscaler that predict whether a pod gets a new node."""
