"""The amounts of a workload's pod as a quota's refusal states them, after all webhooks."""

from collections.abc import Mapping
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import CPU, MEMORY, amount, exact, is_quantity
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.accounting import Accounting, in_units, pod_limits, pod_requests
from kschedx.model.cluster.events import latest_event
from kschedx.model.cluster.mutations.mutation import with_amount
from kschedx.model.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.snapshot import Snapshot

SideAmounts = Mapping[tuple[str, str], int]
"""Amounts of cpu and memory, by "requests" or "limits" and by resource."""
_REQUESTED: Final = lazy_compile(r"exceeded quota: [^ ]+ requested: ([^ ]+), used")


def reported_amounts(item: Workload, since: str, snapshot: Snapshot) -> SideAmounts:
    """Return the amounts of the workload's refused pod. Events before `since` do not count."""
    texts = [each.message for each in item.conditions if each.type == "ReplicaFailure"]
    event = None if item.reports_refused_pods else latest_event(snapshot, item, FAILED_CREATE)
    if event is not None and event.seen_at >= since:
        texts.append(event.text)
    found = {}
    for match in filter(None, map(_REQUESTED.search, texts)):
        for key, _, value in (pair.partition("=") for pair in match[1].split(",")):
            side, _, name = key.rpartition(".")
            if name in (CPU, MEMORY) and side in ("", REQUESTS, LIMITS) and is_quantity(value):
                found[side or REQUESTS, name] = amount(name, value)
    return found


def beyond(pod: Pod, reported: SideAmounts, accounting: Accounting) -> SideAmounts:
    """Return by how much the reported amounts exceed those of the pod."""
    totals = {
        REQUESTS: in_units(pod_requests(pod, accounting, use_status=False)),
        LIMITS: in_units(pod_limits(pod, accounting)),
    }
    more = {(side, name): n - totals[side].get(name, 0) for (side, name), n in reported.items()}
    return {place: excess for place, excess in more.items() if excess > 0}


def with_more(container: Container, more: SideAmounts) -> Container:
    """Return the container with these amounts added. A limit grows with its request."""
    stated = container.resources
    grown = {(LIMITS, name): excess for (_, name), excess in more.items() if name in stated.limits}
    for (side, name), excess in {**grown, **more}.items():
        before = amount(name, getattr(stated, side).get(name, 0))
        container = with_amount(container, side, name, exact(name, before + excess))
    return container
