"""CEL, the language of device selectors, as Kubernetes evaluates it, without any scheduling."""
