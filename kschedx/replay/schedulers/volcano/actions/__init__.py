"""Volcano's actions, one per module."""
