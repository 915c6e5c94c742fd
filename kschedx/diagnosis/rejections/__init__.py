"""Sums up which scheduling rules keep a pod off which nodes.

The simulated scheduler gives a list of causes for every node. The modules here turn that into
statements such as "3 nodes are cordoned, and 12 have too little free cpu". Start with `funnel.py`,
which counts each node once, under its main cause. `blockers.py` lists each node under all its
causes.
"""
