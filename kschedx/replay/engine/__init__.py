"""The interface that every scheduler implements, and the result types that it returns."""
