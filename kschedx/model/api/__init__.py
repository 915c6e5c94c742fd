"""Python types for Kubernetes objects, quantities, selectors, patches and releases.

Most classes mirror the upstream Go type of the same name, and declare only the fields that kschedx
reads. They are immutable, so a method such as `with_label` returns a changed copy. Start with
`meta.py`, which has the base classes, and then read `pod.py`.
"""
