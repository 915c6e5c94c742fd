"""Merges a manifest or a patch into a stored object, and finds what has changed."""
