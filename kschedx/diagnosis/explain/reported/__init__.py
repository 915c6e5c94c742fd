"""What the real scheduler and the kubelets report about a pod, and how the replay agrees."""
