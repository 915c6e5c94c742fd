"""Cluster Autoscaler itself as judge: its scale-up is built from its Go module."""
