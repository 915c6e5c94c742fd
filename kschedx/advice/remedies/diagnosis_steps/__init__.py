"""The steps that each diagnosis calls for, most of which no simulation can test.

Begin with `remedy.py`. `table.py` names the function or class for each diagnosis.
"""
