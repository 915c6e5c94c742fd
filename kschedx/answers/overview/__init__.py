"""The overview of all problems in a cluster, which `kschedx why` prints if it has no target."""
