"""A model of Karpenter's provisioner: whether it adds nodes for pending pods, and why not.

Start with `provisioner.py`. It replays one *provisioning pass*, in which Karpenter assigns all
pending pods to existing nodes (`existing.py`) or to nodes that it plans to launch (`planned.py`).
For a pod that gets no node, `pool_answers.py` gives the reason for each NodePool, and `needs.py`
searches for a change to a NodePool that would help.
"""
