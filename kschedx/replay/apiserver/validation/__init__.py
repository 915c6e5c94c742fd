"""The rules by which the API server refuses an object, or a change to one."""
