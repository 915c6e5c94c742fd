"""Diagnoses for pods that have a node, have ended or are being deleted.

The scheduler is done with these pods, so the explanation comes mostly from their status and events.
Start with `placed.py`, which has the base class for a pod that is still Pending on its node.
"""
