"""What uses no type of Kubernetes: records, errors, wording, lazy imports and the work limit.

This package imports no other package of kschedx.
"""
