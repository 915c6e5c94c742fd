"""The DRA allocator, which picks devices on a node for a pod's ResourceClaims.

It makes the same choices as the real scheduler.
"""
