"""Reading a Snapshot from files and bundles, and saving it."""
