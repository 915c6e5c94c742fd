"""The fixes for gangs, and for workloads that wait for Kueue."""
