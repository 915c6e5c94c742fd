"""A real control plane without machines, and what is recorded on it."""
