"""The predicates of kube-scheduler 1.11, one per module, under upstream's names."""
