"""Finds out what an excerpt is about, if the question names nothing."""

from collections.abc import Iterable, Sequence

from kschedx.api.meta import Object
from kschedx.api.pod import Pod
from kschedx.api.storage import PersistentVolumeClaim
from kschedx.cluster.events import events_of
from kschedx.cluster.owners import owners_of
from kschedx.cluster.ownership import controllers
from kschedx.cluster.workload import refused_workloads
from kschedx.explain.reported.recorded import quoted_reason
from kschedx.snapshot import unknown_fields as unknown
from kschedx.snapshot.kinds import APPLIED
from kschedx.snapshot.snapshot import Snapshot, key_of


def only_subject(pods: Sequence[Pod], snapshot: Snapshot, namespace: str | None) -> str | None:
    """Return the one target that an excerpt is about; None if it needs an overview.

    That is a Pending pod, or else a refused workload, any workload or an unbound claim.
    """
    refused = refused_workloads(snapshot, namespace)
    if pending := [pod for pod in pods if pod.pending]:
        found = _most_shown(pending, snapshot)
        owners = owners_of(found[0], snapshot)
        has_others = any(all(item is not owner for owner in owners) for item in refused)
        return None if has_others else _only(found)
    workloads = (item for kind in APPLIED for item in snapshot.all(kind).values())
    top = [workload for workload in workloads if not controllers(workload, snapshot)]
    claims = snapshot.all(PersistentVolumeClaim).values()
    unbound = [claim for claim in claims if claim.status.phase == "Pending"]
    for items in (refused, top, unbound):
        if found_here := [item for item in items if namespace in (None, item.namespace)]:
            return _only(found_here)
    return None


def _most_shown(pods: list[Pod], snapshot: Snapshot) -> list[Pod]:
    """Return the pods of which the input has more than a row, or else all of them.

    A pod without a name may be any of the others, so its Warnings are never told beside them.
    """
    told = [pod for pod in pods if quoted_reason(pod)]
    described = [pod for pod in pods if unknown.OWNERS not in snapshot.unknown_of(pod)]
    warned = [pod for pod in pods if any(event.warning for event in events_of(snapshot, pod))]
    shown = {pod.key: pod for pod in (*told, *warned, *described)}
    nameless = [pod for pod in warned if pod.name == unknown.UNNAMED]
    return nameless if nameless == warned != [] else list(shown.values()) or pods


def _only(items: Iterable[Object]) -> str | None:
    first, *others = items
    return None if others else f"{first.kind_name.lower()}/{key_of(first)}"
