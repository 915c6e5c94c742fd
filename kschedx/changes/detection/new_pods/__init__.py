"""Analyses of the new pods that an apply of manifests creates, as in `kschedx check`.

Each module answers one question, such as whether the pods are created, get a node, or evict others.
Start with `phases.py`, which collects the answers for the detectors, and `analysis.py`, which holds
the results that the modules share.
"""
