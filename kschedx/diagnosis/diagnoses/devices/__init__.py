"""Diagnoses about devices that pods claim through Dynamic Resource Allocation.

`claims.py` is for a ResourceClaim that is missing or unusable, and `shortage.py` for nodes that
lack suitable free devices.
"""
