"""Which rules keep a pod off which nodes."""
