"""What changed: the recent changes that the objects show, and which of them is to blame."""
