"""The fixes that correct the user's own change, such as a misspelt name in a manifest.

Begin with `search.py`. It splits the change into parts (`change_parts.py`), finds the parts to
blame for a risk (`blame.py`), and tests other values for them. `refused_fields.py` and
`workarounds.py` handle changes that the API server refuses. `repairs.py` tests the values that a
detector has proposed.
"""
