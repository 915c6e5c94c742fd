"""Simulation of node drains and upgrades, and of their effect on pods."""
