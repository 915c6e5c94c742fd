"""The shell commands and YAML diffs that fixes show to the user, built as plain text.

Nothing here runs a command, or knows the edit classes in `advice/edits`, which call these modules.
Open `checks.py` first for read-only commands, `diffs.py` for changes of manifests, and `shell.py`
for the layout of command lines.
"""
