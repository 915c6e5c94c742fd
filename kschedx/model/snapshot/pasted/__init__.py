"""Reads what people paste: kubectl describe, events, tables and messages of the scheduler."""
