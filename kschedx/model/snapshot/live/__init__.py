"""Reading a Snapshot from a live cluster."""
