"""What a cluster reports about itself in conditions and events, and what the input lacks."""
