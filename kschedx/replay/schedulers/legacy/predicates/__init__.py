"""The predicates of kube-scheduler 1.11, under upstream's names."""
