"""Reading a cluster into a Snapshot, from files or live, and saving or redacting it."""
