"""Explains a lack of resources: what a pod requests, what the nodes have left, and who uses it.

Start with `shortage.py`, which works out which resource is short on which nodes. `rows.py` turns
that into the lines "Needs", "Free" and "Used by" of an answer, and `in_use.py` adds measured usage.
"""
