"""The DRA allocator, which picks devices for a pod's claims on a node as upstream does."""
