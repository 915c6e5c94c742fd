"""The priorities of kube-scheduler 1.11, one per module. Each scores a node from 0 to 10."""
