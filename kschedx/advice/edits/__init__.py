"""Edits: the single changes to a pod or a cluster of which a fix consists.

An edit, such as "uncordon n1", is an immutable value. It can apply itself to a copy of the cluster
for a simulation, describe itself in words, and give the command that makes it. Begin with
`edit.py`, which has the base classes. The other modules have the edits for one subject each.
"""
