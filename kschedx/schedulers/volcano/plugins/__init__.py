"""Volcano's plugins, one per module."""
