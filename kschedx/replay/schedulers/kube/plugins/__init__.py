"""kube-scheduler's plugins, one module or package for each, under upstream's names.

Each plugin reproduces one rule by which the scheduler rejects or prefers nodes for a pod. Its
`prepare` method is upstream's PreFilter, and `filter` yields the reasons why a node rejects the
pod. `prepare_score` and `score` are PreScore and Score. Open `node_name.py` first for a small
example.
"""
