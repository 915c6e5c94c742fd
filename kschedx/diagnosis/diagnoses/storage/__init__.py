"""Diagnoses for a pod that is Pending because of a PersistentVolumeClaim or its volume.

For example, the claim's StorageClass does not exist (`classes.py`), or its volume is in a zone
without room (`confined.py`). Start with `claims.py`, which has the base class and the shared
helpers.
"""
