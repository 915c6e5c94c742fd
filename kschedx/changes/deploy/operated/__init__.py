"""What an operator makes of a changed custom resource: its sets of pods, as workloads."""
