"""Diagnoses about PersistentVolumeClaims, their volumes and their provisioners."""
