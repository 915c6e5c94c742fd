"""Fixes for pending pods, stuck rollouts and drains.

Each fix is verified in a simulation, called a replay, before it is shown.
"""
