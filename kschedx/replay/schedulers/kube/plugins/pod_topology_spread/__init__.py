"""The PodTopologySpread plugin, which spreads matching pods over zones, nodes or other domains.

Start with `plugin.py`, which counts the pods, and filters and scores the nodes. `constraints.py`
finds the constraints that apply to a pod: its own, or else the scheduler's defaults.
"""
