"""Chooses the priority for which `kschedx capacity` computes the room with preemption."""

from collections.abc import Iterable
from typing import Final

from kschedx.base.errors import KschedxError, UsageError
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.capacity import Preemptor

_SYSTEM_NAMESPACE: Final = "kube-system"
_HIGHEST_USER_PRIORITY: Final = 1_000_000_000
"""Only the built-in classes, such as system-node-critical, may have a higher value."""
_NEVER: Final = "Never"


def default_priority(snapshot: Snapshot) -> int:
    """Return the priority of a new pod that names no PriorityClass."""
    classes = snapshot.all(PriorityClass).values()
    # Of several default classes, the API server takes the lowest.
    return min((item.value for item in classes if item.global_default), default=0)


def highest_preemptor(pods: Iterable[Pod]) -> Preemptor | None:
    """Return the highest priority with which a pod outside kube-system may preempt; None if none.

    The built-in classes do not count: network and storage agents have them in other namespaces too.
    """
    candidates = {
        (pod.spec.priority or 0, pod.spec.priority_class_name)
        for pod in pods
        if pod.metadata.namespace != _SYSTEM_NAMESPACE
        and pod.spec.preemption_policy != _NEVER
        and not pod.terminal
    }
    allowed = [candidate for candidate in candidates if candidate[0] <= _HIGHEST_USER_PRIORITY]
    if not allowed:
        return None
    priority, name = max(allowed)
    return Preemptor(name, priority)


def named_preemptor(name: str, snapshot: Snapshot) -> Preemptor:
    """Return the priority of a class. Raises KschedxError if it is unknown or never preempts."""
    if (item := snapshot.get(PriorityClass, name)) is not None:
        priority = item.value
        policy = item.preemption_policy
    else:
        pod = _pod_of_unread_class(name, snapshot)
        priority = pod.spec.priority or 0
        policy = pod.spec.preemption_policy
    if policy == _NEVER:
        raise UsageError(
            "never-preempts",
            f"PriorityClass {name} has the preemptionPolicy Never, so its pods evict nothing",
            hint="name another class, or leave out --priority-class",
        )
    return Preemptor(name, priority)


def _pod_of_unread_class(name: str, snapshot: Snapshot) -> Pod:
    """Return a pod that shows the value of a class. Raises KschedxError if none does."""
    if not snapshot.coverage.has_all(PriorityClass.kind_name):
        for pod in snapshot.all(Pod).values():
            if pod.spec.priority_class_name == name and pod.spec.priority is not None:
                return pod
    raise KschedxError(
        "not-found",
        f"no PriorityClass {name} was found",
        hint="kubectl get priorityclasses lists them",
    )
