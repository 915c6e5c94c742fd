"""Views of a cluster, and Kubernetes rules that are independent of any scheduler."""
