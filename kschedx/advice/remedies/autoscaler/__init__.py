"""The changes of pools with which an autoscaler adds a node. Begin with `remedy.py`."""
