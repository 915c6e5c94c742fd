"""Clusters and manifests with broken values, through every command."""
