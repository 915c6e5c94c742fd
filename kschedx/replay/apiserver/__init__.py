"""A model of the API server: it takes a request, and stores the resulting object or refuses it.

This is how kschedx tells a user, before anything is applied, that a manifest has an unknown field
or changes an immutable one. Start with `server.py`. It merges a manifest into the stored object
with `apply.py`, checks the result with `validation.py`, and returns a `Write` from `write.py`.
"""
