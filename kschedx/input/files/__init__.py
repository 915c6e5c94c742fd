"""Reading cluster dumps, support bundles and manifests from files, and saving snapshots.

A snapshot is the set of a cluster's objects at one moment. Start with `load.py`, which turns the
paths of `-f` into one: `sources.py` finds the files, `decode.py` parses them, and `builder.py`
collects their objects. `manifests.py` reads the manifests of a change, and `save.py` writes the
file of `kschedx snapshot`.
"""
