"""The fixes for a drain or a node upgrade that gets stuck."""
