"""Command lines and diffs as text, for kubectl and the clouds. They know nothing of edits."""
