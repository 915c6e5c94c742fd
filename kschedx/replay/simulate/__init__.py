"""Simulation of a cluster over time: controllers, scheduling queue, kubelets and evictions."""
