"""Redaction, which replaces names with pseudonyms without changing scheduling results."""
