"""The answers of `kschedx simulate-upgrade` about the rollouts of workloads."""
