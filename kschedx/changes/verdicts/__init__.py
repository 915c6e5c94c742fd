"""The risks and doubts of a change, the verdict that follows, and the published outcomes."""
