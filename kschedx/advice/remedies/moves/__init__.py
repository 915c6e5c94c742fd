"""The search for running pods to move, so that waiting ones get nodes. Begin with `remedy.py`."""
