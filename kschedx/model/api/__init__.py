"""Python types for Kubernetes objects, quantities, selectors, patches and releases."""
