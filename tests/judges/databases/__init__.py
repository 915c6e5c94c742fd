"""Upgrades by whole database operators, on a control plane with stand-ins for the databases."""
