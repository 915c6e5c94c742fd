"""Explains why Kueue does not admit a workload, and whether its pods would get nodes."""
