"""Python types for Kubernetes objects, quantities, selectors and releases.

This package imports no other package of kschedx.
"""
