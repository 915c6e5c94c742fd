"""Defaults, admission and validation, as an API server applies them to an object."""
