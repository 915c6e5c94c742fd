"""What the scheduler's recorded message shows, and which objects a replay would need."""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.recorded import RecordedMessage, recorded_message
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.claims import claim_name
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot

CLAIM_REASON: Final = (
    r"(?i)persistentvolume|volume node affinity|volume zone|persistent volumes|bind(?:ing)? volumes"
)
ROOM_REASON: Final = r"Insufficient|Too many pods|free ports|anti-affinity"
"""Matches the reasons that are about the other pods on a node."""
_STORAGE: Final = ("pvc", "pv", "sc", "csinodes")
_NEEDED: Final = (
    (f"{CLAIM_REASON}|volume count", _STORAGE),
    ("free storage", (*_STORAGE, "csidrivers", "csistoragecapacities")),
    ("(?i)resourceclaim|all claims|device", ("resourceclaims", "resourceslices", "deviceclasses")),
    ("pod group", ("podgroups", "queues")),
)
"""For the pattern of a reason, the resources that its replay needs besides nodes and pods."""


def beyond_every_node(recorded: RecordedMessage, evidence: Evidence) -> list[str]:
    """Return the resources of which the pod requests more than its nodes have in all."""
    short = [resource for resource in recorded.short_resources if resource != PODS]
    if len(short) == 1 and recorded.no_eviction_helps:
        return short
    nodes = evidence.cluster.nodes.values()
    requests = evidence.attempt.pod.spec_requests
    if len(nodes) != recorded.node_count:
        return []
    return [
        name
        for name in short
        if name in evidence.oversized_resources
        or all(node.allocatable.get(name, 0) < requests.get(name, 0) for node in nodes)
    ]


def recorded_preemption_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield what the scheduler's message says about preemption."""
    recorded = evidence.recorded
    if recorded and recorded.preemption and not evidence.pod.status.nominated_node_name:
        lacks_room = any(re.search(ROOM_REASON, reason.text) for reason in recorded.reasons)
        yield Row(
            Label.PREEMPTION, "cannot help, as the scheduler reports", is_detail=not lacks_room
        )


def needed_resources(pod: Pod, snapshot: Snapshot) -> str:
    """Return the resources that a replay of the pod needs."""
    recorded = recorded_message(pod)
    text = " ".join(reason.text for reason in recorded.reasons) if recorded else ""
    needed = [
        resource for pattern, more in _NEEDED if re.search(pattern, text) for resource in more
    ]
    has_claims = any(claim_name(pod, volume) for volume in pod.spec.volumes)
    if has_claims or unknown.VOLUMES in snapshot.unknown_fields_of(pod):
        needed += _STORAGE
    return ",".join(dict.fromkeys(("nodes", "pods", *needed)))
