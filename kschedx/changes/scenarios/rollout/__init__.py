"""Simulation of a workload's rollout, and fixes for a rollout that gets stuck."""
