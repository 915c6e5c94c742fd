"""The functions that compute the result of each CLI command.

Code belongs here if it combines the lower packages into the report of a command.
"""
