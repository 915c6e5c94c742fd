"""Explains why a pod does not run: what blocks it, on which nodes, and whose fault that is.

A pod is explained in three steps. `replay.py` runs the model of the scheduler, and collects the
results in an `Evidence` (`evidence.py`). `diagnoses/table.py` picks the diagnosis that matches the
evidence. `investigation.py` then looks for the component or the change that is at fault, and
assembles the answer. Start with `evidence.py`.
"""
