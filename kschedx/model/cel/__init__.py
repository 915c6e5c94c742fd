"""An implementation of CEL, the Common Expression Language, as Kubernetes evaluates it.

Resource claims select devices with CEL expressions, such as `device.driver == 'gpu.example.com'`.
kschedx evaluates them to tell which devices a pod can get. Start with `selector.py`, which passes
an expression through `parser.py`, `checker.py` and `evaluator.py`. This package contains no
scheduling logic.
"""
