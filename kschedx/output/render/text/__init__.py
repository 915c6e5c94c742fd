"""Renders reports as text for the terminal, with one module for each report."""
