"""A model of Karpenter's provisioner: whether it adds nodes for pending pods, and why not."""
