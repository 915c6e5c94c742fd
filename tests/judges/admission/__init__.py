"""A real control plane with mutating admission as the judge of the pods that kschedx simulates."""
