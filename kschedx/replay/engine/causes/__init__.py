"""The causes that can keep a pod from being scheduled, shared by all schedulers.

A cause is one typed reason, such as "insufficient cpu" or "untolerated taint", with its numbers and
its wording for users. Open cause.py first: it has the base class. The other modules group the
causes by topic.
"""
