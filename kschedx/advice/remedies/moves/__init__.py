"""The search for running pods to move to other nodes, so that waiting pods get their room.

To move a pod is to evict it while its node is cordoned. Begin with `remedy.py`, and then read
`search.py`.
"""
