"""The pods that the custom resources of operators ask for, and the fields that hold their settings."""
