"""The rules of `check`, one in each file.

`rule.py` defines their base class, and `table.py` lists them.
"""
