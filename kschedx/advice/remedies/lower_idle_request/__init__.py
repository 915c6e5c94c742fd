"""Lowers a request that the measured use shows to be too high. Begin with `remedy.py`."""
