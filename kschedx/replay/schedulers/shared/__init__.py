"""Rules and data structures that several schedulers share and no other layer uses."""
