"""The remedy that makes room for a Pending pod by lowering a request which metrics show is unused.

Begin with `remedy.py`. The search itself is in `search.py`.
"""
