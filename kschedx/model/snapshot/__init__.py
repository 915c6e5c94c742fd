"""Reads a cluster into a `Snapshot`: its objects at one moment, and what could not be read.

Open `snapshot.py` first, and then `kinds.py`, the table of the kinds that are read. A snapshot
comes from an API server (`live/`), from dumps and manifests (`files/`), or from pasted output of
kubectl (`pasted/`). `admission/` completes objects as an API server would. `allow_list.py` and
`redact/` decide what a saved snapshot may reveal.
"""
