"""The priorities of kube-scheduler 1.11. Each scores a node from 0 to 10."""
