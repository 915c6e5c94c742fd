"""Works out what an operator does to its pods when a manifest changes its custom resource.

For example, more memory in an Elasticsearch resource makes its operator replace the pods one by
one. The modules here express that as an ordinary workload, which can then be simulated. Start with
`changes.py`; its result is the `ResourceChange` of `resource_change.py`.
"""
