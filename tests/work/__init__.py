"""The work limit, and the ceilings on the work of each question."""
