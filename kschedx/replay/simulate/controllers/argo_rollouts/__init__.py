"""The controller of Argo Rollouts."""
