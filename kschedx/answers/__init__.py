"""The functions that compute the result of each CLI command.

Only this package combines kschedx's lower-level packages.
"""
