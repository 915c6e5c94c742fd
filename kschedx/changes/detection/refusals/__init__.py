"""What the API server refuses in manifests, and how such a change can be made all the same."""
