"""Volcano's plugins."""
