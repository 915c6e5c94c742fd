"""Predicts the pod that a workload would really get: its template, and what admission adds.

Mutating webhooks add sidecars, requests and selectors, so a pod may need more than its manifest
says. kschedx learns these additions mostly by comparing running pods with their templates. Start
with `new_pod.py`, which makes the new pod. docs/sidecars.md explains the sources of the additions.
"""
