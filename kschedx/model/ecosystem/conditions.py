"""The types of status conditions for which it is known whether "True" is good or bad.

With them, kschedx judges the health of any object, even of an unknown kind. Like kstatus, it
compares whole type names, and not parts such as "Fail": FailoverReady=True is no failure. A
condition of any other type is shown, but not judged.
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
_USUAL: Final = """
    Active Created Deployed Progressing Reconciling Running Started Submitted
"""
GOOD_IF_TRUE: Final = frozenset(_GOOD.split())
BAD_IF_TRUE: Final = frozenset(_BAD.split())
USUAL_IF_TRUE: Final = frozenset(_USUAL.split())
"""The types that only say that work has begun or goes on, as is usual while a pod is Pending."""
