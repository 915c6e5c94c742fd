"""Builds the commands and diffs with which a user makes a fix.

A plain `kubectl patch` is often not enough: an operator or a GitOps tool would revert it, and nodes
are added with the cloud's own command line. Begin with `at_source.py`, which decides where a change
has to be made. `node_commands.py` adds nodes, and `run_rows.py` arranges all commands for printing.
"""
