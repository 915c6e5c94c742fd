"""What every question has: its target, the schedulers, a work limit and an assumed cluster."""
