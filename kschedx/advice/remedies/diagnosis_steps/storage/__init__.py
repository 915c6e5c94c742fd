"""The fixes for a pod that is Pending because of a PersistentVolumeClaim or its volume.

Begin with `unbound.py`, which is for claims that get no volume, and continue with
`provisioners.py`. `unusable_claims.py` is for claims that are missing or being deleted, and
`volumes.py` for volumes that the pod cannot reach. `claims.py` has what they share.
"""
