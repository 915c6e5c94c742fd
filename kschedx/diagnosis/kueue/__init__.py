"""Explains why Kueue does not admit a workload, and whether its pods would get nodes.

Start with diagnoses.py, whose table lists the possible answers in the order in which they are
tried. evidence.py collects the facts that they read. Kueue's own decisions are computed in
`kschedx.replay.kueue`.
"""
