"""Simulates the deployment of a change: a script of kubectl and Helm commands, or manifests.

Each command becomes a sequence of requests to a simulated API server, and of waits. No command is
carried out in the real cluster. `shell`, `kubectl` and `helm` parse a script into the classes of
`commands.py`, and `run_script.py` simulates those commands. `manifests` does the same job for plain
manifests, and `operated` for the custom resources of operators. Start with `commands.py`.
"""
