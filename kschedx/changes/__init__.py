"""Answers "what would this change do?" for a script, manifests, a rollout, a drain or a failure.

`deploy` reads scripts and manifests, and simulates their writes. `scenarios` covers rollouts,
drains and failures. `detection` finds the risks in the result of a simulation, and `verdicts` has
the types that describe those risks. Start with `detection/assess.py`.

Code belongs here if it reads such a change, or finds its risks.
"""
