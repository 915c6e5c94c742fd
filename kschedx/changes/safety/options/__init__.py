"""The one search for the options that remove a risk, and the proposers of their edits."""
