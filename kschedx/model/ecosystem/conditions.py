"""The types of conditions whose polarity is known. Like kstatus, kschedx compares whole types.

Any other condition is shown, and not judged: FailoverReady=True is no failure.
"""

from typing import Final

_GOOD: Final = """
    Accepted Admitted Available DependenciesInstalled Healthy Initialized InstallSucceeded Installed
    Programmed Provisioned Ready ReconcileSuccess Reconciled ResolvedRefs Succeeded Synced Valid
"""
_BAD: Final = """
    Blocked Degraded DiskPressure Error Failed Failure Invalid MemoryPressure NetworkUnavailable
    NotReady PIDPressure ReconcileError Rejected ReplicaFailure Stalled Unhealthy
"""
GOOD_IF_TRUE: Final = frozenset(_GOOD.split())
BAD_IF_TRUE: Final = frozenset(_BAD.split())
