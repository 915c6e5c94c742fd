"""Renders the kustomizations, charts and GitOps objects of a repository for `check`."""
