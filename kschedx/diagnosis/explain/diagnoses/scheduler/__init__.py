"""Diagnoses about the scheduler itself, and about pods whose result kschedx cannot determine."""
