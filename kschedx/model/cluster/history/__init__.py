"""Reads from objects what has recently changed, to help answer "why is this pod Pending now?".

The evidence is in events, managedFields and the annotation of the last `kubectl apply`. A saved
snapshot drops most of that, so it keeps each result in one annotation instead. Start with
`growth.py` (more replicas) or `limits.py` (changed quotas); `saving.py` writes the annotations.
"""
