"""Diagnoses about rules that concern other pods: spread, affinity and host ports."""
