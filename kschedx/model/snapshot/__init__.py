"""A `Snapshot`: the objects of a cluster at one moment, and what could not be read.

Open `snapshot.py` first, and then `kinds.py`, the table of the kinds that are read. The package
`input` does the reading. `admission/` completes objects as an API server would, and `allow_list.py`
decides what a saved snapshot may reveal.
"""
