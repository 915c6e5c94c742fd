"""The VolumeBinding plugin, which checks that a pod can get its persistent volumes on a node.

Start with `plugin.py`, which has the plugin's steps. `claims.py` checks the claims against one
node: whether it can access the bound volumes, and which volumes the unbound claims would get there.
"""
