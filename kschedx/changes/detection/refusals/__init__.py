"""What the API server refuses in manifests, and how such a change can still be made.

Start with `origins.py`, which turns the refusals into the problems that are reported. `fields.py`
lists the refused fields, and `claim_expansion.py` works out how to grow the claims of a
StatefulSet.
"""
