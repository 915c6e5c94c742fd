"""Scheduler models. Each tries to place a pod in a cluster and returns an Attempt."""
