"""What a pod requests, what the nodes have left, and what is short."""
