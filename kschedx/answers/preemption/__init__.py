"""The answer of `kschedx preempt`: whether a priority would help, and who would be evicted."""
