"""Explanations of scheduling attempts: what blocks a pod, on which nodes, and by how much."""
