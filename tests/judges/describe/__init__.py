"""The judge of pasted text: kubectl describes clusters, and JSON gives the right answer."""
