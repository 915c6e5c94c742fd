"""Answers "what changed?" for a workload that used to run, and now has Pending or refused pods.

The cluster's objects show traces of recent changes, such as a scale-up or a cordon. Each such
change is a *suspect*. kschedx undoes suspects in a copy of the cluster, and blames those without
which the pod would run. Start with culprit.py, which leads that search.
"""
