"""Diagnoses about the labels, the taints and the state of nodes."""
