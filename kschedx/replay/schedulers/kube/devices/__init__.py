"""The allocator for Dynamic Resource Allocation (DRA), which picks devices for a pod's claims.

It answers whether a node has the devices, such as GPUs, that a pod's ResourceClaims ask for, and
makes the same choices as the real scheduler. Start with `allocator.py`, which the DynamicResources
plugin calls. `search.py` tries the combinations of devices, and `findings.py` explains a failure.
"""
