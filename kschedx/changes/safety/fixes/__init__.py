"""The one search for the fixes that remove a risk, and the proposers of their edits."""
