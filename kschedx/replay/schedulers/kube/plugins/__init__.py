"""kube-scheduler's plugins, one module or package for each, under upstream's names."""
