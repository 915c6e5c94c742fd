"""An implementation of CEL, the language of device selectors, as Kubernetes evaluates it.

This package contains no scheduling logic.
"""
