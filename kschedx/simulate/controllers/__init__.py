"""The simulated Kubernetes controllers, as far as they create, replace and delete pods."""
