"""Why a pod does not run, and what would help.

Code belongs here if it draws conclusions from a replay: causes, edits, and the rows that say them.
"""
