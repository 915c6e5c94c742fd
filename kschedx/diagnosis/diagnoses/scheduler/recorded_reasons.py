"""Draw conclusions from the message that the real scheduler has recorded on a Pending pod.

This matters if the input lacks the objects that kschedx needs to replay the scheduler. The message,
such as "0/3 nodes are available: 3 Insufficient cpu", then still tells whether the pod is too large
for its nodes, and which objects the user should fetch for a full answer.
"""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.recorded import RecordedMessage, recorded_message
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

CLAIM_REASON: Final = (
    r"(?i)persistentvolume|volume node affinity|volume zone|persistent volumes|bind(?:ing)? volumes"
)
"""Matches the scheduler's reasons that are about the pod's claims or volumes."""
ROOM_REASON: Final = r"Insufficient|Too many pods|free ports|anti-affinity"
"""Matches the reasons that are about the other pods on a node."""
_STORAGE_RESOURCES: Final = ("pvc", "pv", "sc", "csinodes")
_RESOURCES_BY_REASON: Final = (
    (f"{CLAIM_REASON}|volume count", _STORAGE_RESOURCES),
    ("free storage", (*_STORAGE_RESOURCES, "csidrivers", "csistoragecapacities")),
    ("(?i)resourceclaim|all claims|device", ("resourceclaims", "resourceslices", "deviceclasses")),
    ("pod group", ("podgroups", "queues")),
)
"""Pairs of a pattern for a scheduler's reason, and the objects needed to replay that reason.

The objects are named as in `kubectl get`. Nodes and pods are always needed, and are not listed.
"""


def resources_exceeding_every_node(recorded: RecordedMessage, evidence: Evidence) -> list[str]:
    """Return the resources of which the pod requests more than any of its nodes has, even empty."""
    short_resources = [resource for resource in recorded.short_resources if resource != PODS]
    if len(short_resources) == 1 and recorded.no_eviction_helps:
        return short_resources  # the scheduler has found that evicting pods would not be enough
    nodes = evidence.cluster.nodes.values()
    requests = evidence.attempt.pod.spec_requests
    if len(nodes) != recorded.node_count:
        return []  # the input does not have the same nodes that the scheduler has counted
    oversized = []
    for name in short_resources:
        request = requests.get(name, 0)
        if name in evidence.oversized_resources or all(
            node.allocatable.get(name, 0) < request for node in nodes
        ):
            oversized.append(name)
    return oversized


def recorded_preemption_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield a row if the scheduler's message says that preemption cannot help the pod.

    The row is only a detail unless other pods are in the way, as nobody would otherwise expect
    preemption to help.
    """
    recorded = evidence.recorded_message
    if recorded and recorded.preemption and not evidence.pod.status.nominated_node_name:
        lacks_room = any(re.search(ROOM_REASON, reason.text) for reason in recorded.reasons)
        yield Row(
            Label.PREEMPTION, "cannot help, as the scheduler reports", is_detail=not lacks_room
        )


def needed_resources(pod: Pod, snapshot: Snapshot) -> str:
    """Return what `kubectl get` must list for a replay of the pod, such as "nodes,pods"."""
    recorded = recorded_message(pod)
    reasons = " ".join(reason.text for reason in recorded.reasons) if recorded else ""
    needed = ["nodes", "pods"]
    for pattern, resources in _RESOURCES_BY_REASON:
        if re.search(pattern, reasons):
            needed.extend(resources)
    has_claims = any(claim_name(pod, volume) for volume in pod.spec.volumes)
    if has_claims or unknown.VOLUMES in snapshot.unknown_fields_of(pod):
        needed.extend(_STORAGE_RESOURCES)
    return ",".join(dict.fromkeys(needed))
