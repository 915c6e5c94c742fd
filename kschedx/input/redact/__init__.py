"""Redaction, which replaces names with pseudonyms without changing scheduling results.

`kschedx snapshot --redact` uses it to write a snapshot that a user can share in public. Start with
`redact.py`.
"""
