"""The diagnoses, one file for each family of problems. `table.py` lists them in order."""
