"""What a change would do: a script, manifests, a rollout, a drain or a failure.

Code belongs here if it reads such a change, finds its risks, or searches for the fixes of a risk.
"""
