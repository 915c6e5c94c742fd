"""The answer of `kschedx capacity`: how much room a cluster has, and where."""
