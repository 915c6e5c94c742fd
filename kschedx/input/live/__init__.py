"""Reading a Snapshot, the objects of a cluster at one moment, from a live cluster.

Start with `read.py`, which lists the kinds in parallel. `access.py` chooses the cluster and the
credentials as kubectl would, and `client.py` sends the requests.
"""
