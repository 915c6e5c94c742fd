"""The fixes that correct the user's change itself."""
