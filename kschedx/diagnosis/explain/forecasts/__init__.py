"""What happens next: whether waiting, preemption or a new node helps."""
