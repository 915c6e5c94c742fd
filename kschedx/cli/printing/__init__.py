"""Writes answers, progress and metrics to the terminal, a pipe or a port."""
