"""The facts about the new pods of a change, and the parts of manifests that are assessed apart.

Start with `facts.py`, which the detectors read. `analysis.py` fills these facts for an apply of
manifests. Its rollouts, hooks and stages are each assessed as a change of their own.
"""
