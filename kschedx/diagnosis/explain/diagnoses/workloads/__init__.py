"""Diagnoses of workloads and other objects, for what no Pending pod shows."""
