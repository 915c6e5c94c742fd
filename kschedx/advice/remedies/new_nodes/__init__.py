"""Which new nodes the waiting pods need, and how many. Begin with `remedy.py`."""
