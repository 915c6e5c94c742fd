"""The rules of `check`, one file each. `rule.py` is their contract, and `table.py` lists them."""
