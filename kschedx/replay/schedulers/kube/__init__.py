"""A model of kube-scheduler, versions 1.30 to 1.38.

It computes where the real scheduler would place a pod, or why the pod fits no node. Open cycle.py
first: it runs the filters, the scoring and the preemption for one pod. The scheduling rules
themselves are in plugins/, under the names of kube-scheduler's plugins.
"""
