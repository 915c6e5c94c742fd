"""Runs the printed commands of a fix on plain objects, to see whether the fix works."""
