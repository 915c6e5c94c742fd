"""Diagnoses about devices that pods claim through Dynamic Resource Allocation."""
