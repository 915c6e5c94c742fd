"""The proposers for the diagnoses in `diagnoses/workloads`."""
