"""Fixes for pending pods, stuck rollouts and drains. Each fix is replayed before it is shown."""
