"""The real Helm as the judge of `kschedx check`."""
