"""A model of the API server: it takes a request, and stores the resulting object or refuses it.

This is how kschedx tells a user, before anything is applied, that a manifest has an unknown field
or changes an immutable one. Start with `server.py`. It merges a manifest into the stored object
(`merging/`), checks the result (`validation/`), and returns `Stored`, `Deleted` or `Refused`.
"""
