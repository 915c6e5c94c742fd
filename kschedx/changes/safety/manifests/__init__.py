"""The risks and doubts of applied manifests, each with the object that causes it."""
