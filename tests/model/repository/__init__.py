"""`kschedx check` on repositories."""
