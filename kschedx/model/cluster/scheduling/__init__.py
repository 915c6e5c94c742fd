"""What a pod asks of a node and of its scheduler, in rules that all schedulers share."""
