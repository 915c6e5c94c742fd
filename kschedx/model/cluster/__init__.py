"""Views of a cluster, and Kubernetes rules that are independent of any scheduler.

A snapshot holds a cluster's raw objects. A view indexes them for scheduling: nodes with their pods
and free resources. Open `views.py` first, then `node_view.py` and `pod_view.py`. Most other modules
answer one question about the objects, such as what a pod requests (`accounting.py`) or which nodes
form a pool (`pools.py`).
"""
