"""The analyses of the new pods that an apply of manifests creates. They yield facts."""
