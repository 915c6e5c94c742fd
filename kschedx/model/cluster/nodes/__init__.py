"""The pools and kinds of nodes, new nodes, and nodes that are down or cannot be drained."""
