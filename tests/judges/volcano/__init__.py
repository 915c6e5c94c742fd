"""The comparison with recorded sessions of the real Volcano scheduler."""
