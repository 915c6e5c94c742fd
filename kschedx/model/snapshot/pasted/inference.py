"""What follows from a text that no line states, such as a pod's scheduler from its events."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from datetime import datetime
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import TAINT_PREFIX
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.scheduler_advice import WAITS_FOR_CLAIM
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.files.builder import SnapshotBuilder
from kschedx.model.snapshot.pasted.described import NO_EVENTS, RECENT, Draft, Key
from kschedx.model.snapshot.pasted.events import FAILED_SCHEDULING, EventRow
from kschedx.model.snapshot.pasted.layouts import CLAIM, USERS
from kschedx.model.snapshot.pasted.sections import Raw, before, set_field
from kschedx.model.snapshot.pasted.subjects import (
    node_of,
    oldest_first,
    shows_pending,
    waiting_reason,
)
from kschedx.model.snapshot.snapshot import key_of

Drafts = Mapping[Key, Draft]
Events = Mapping[Key, Sequence[EventRow]]
_SOURCES: Final = (
    (r"Failed to schedule pod,|Pod should schedule on", "karpenter"),
    (r"(?i)pod (?:didn't trigger|triggered) scale-up", "cluster-autoscaler"),
)
"""The programs that messages give away. Tables of events do not name them."""
_PHASES: Final = ("Pending", "Running", "Succeeded", "Failed", "Unknown")
_ENDS_JOB: Final = ("BackoffLimitExceeded", "DeadlineExceeded", "PodFailurePolicy")
_WRITTEN: Final = {
    unknown.AFFINITY: "affinity",
    unknown.CONTAINERS: "containers",
    unknown.NODE_SELECTOR: "node_selector",
    unknown.TOLERATIONS: "tolerations",
    unknown.VOLUMES: "volumes",
}
"""The fields that a pod takes from a manifest, with the names of their attributes."""
_ABOVE: Final = {"ReplicaSet": "Deployment", "Job": "CronJob"}
_REQUIRED_NODES: Final = (
    "nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"
)
_MAX_PINNED: Final = 100


def source_of(row: EventRow) -> str:
    """Return the program that reported the event; empty if it is unknown."""
    return row.source or next((name for text, name in _SOURCES if re.match(text, row.message)), "")


def times_of(draft: Draft, events: Sequence[EventRow]) -> Iterator[str | None]:
    """Yield times that had passed when the object was described."""
    status = draft.value.get("status", {})
    yield from (draft.metadata.get("creationTimestamp"), draft.value.get("renewed"))
    yield from (condition.get("lastHeartbeatTime") for condition in status.get("conditions", ()))
    on_node = [row for row in events if row.source == "kubelet" or row.reason == "Scheduled"]
    starts = (draft.metadata.get("creationTimestamp"), events), (status.get("startTime"), on_node)
    for start, rows in starts:
        age = max((row.first_age or 0 for row in rows), default=0)
        with suppress(ValueError, OverflowError):  # a custom resource's time is not validated
            if isinstance(start, str):
                yield before(datetime.fromisoformat(start[:19]), -age)


def complete(drafts: Drafts, events: Events) -> None:
    """Add the fields that follow from the objects' other fields, and from their events."""
    for key, draft in drafts.items():
        _complete(draft, oldest_first(events.get(key, ())), drafts)
    pods = [draft for draft in drafts.values() if draft.kind == "Pod"]
    if not any(RECENT in draft.value for draft in drafts.values()):
        _allow_for_old_kubectl(pods)
    _settle_doubts(pods)
    _complete_templates(pods, drafts)
    _link_claims(pods, [draft for draft in drafts.values() if draft.kind == CLAIM], events)
    _pin_daemon_pods(pods, [draft for draft in drafts.values() if draft.kind == "Node"])


def _settle_doubts(pods: Sequence[Draft]) -> None:
    """Let a pod that only may be Pending count as such only if the text has no other."""
    waiting = [draft for draft in pods if draft.phase == "Pending"]
    for pod in waiting if waiting[1:] else ():
        if unknown.PHASE in pod.unknown:
            pod.value["status"]["phase"] = "Unknown"
            pod.spec["nodeName"] = pod.spec.get("nodeName") or unknown.SOME_NODE


def _complete(draft: Draft, events: Sequence[EventRow], drafts: Drafts) -> None:
    spec = draft.spec
    status = draft.value.setdefault("status", {})
    if isinstance(age := draft.metadata.get("creationTimestamp"), int):  # a row may be older output
        draft.metadata["creationTimestamp"] = max([age, *(row.first_age or 0 for row in events)])
    if draft.kind == "Pod":
        _complete_pod(draft, events)
    elif draft.kind == "DaemonSet" and unknown.REPLICAS in draft.unknown:
        status["desiredNumberScheduled"] = 1  # it has tried to create one
    elif draft.kind == "Job" and any(row.reason in _ENDS_JOB for row in events):
        status["conditions"] = [{"type": "Failed", "status": "True"}]
    elif draft.kind == "Job":
        reasons = [row.reason for row in events if row.reason in ("Suspended", "Resumed")]
        spec.setdefault("suspend", reasons[-1:] == ["Suspended"])
    elif draft.kind == "Deployment":
        reasons = [condition.get("reason") for condition in status.get("conditions", ())]
        spec["paused"] = "DeploymentPaused" in reasons
    elif draft.kind == "Namespace" and status.get("phase") == "Terminating":
        draft.metadata["deletionTimestamp"] = 0
    elif draft.kind == CLAIM:
        _complete_claim(draft, drafts)


def _complete_pod(draft: Draft, events: Sequence[EventRow]) -> None:
    spec = draft.spec
    status = draft.value["status"]
    metadata = draft.metadata
    if unknown.NODE_NAME in draft.unknown and (node := node_of(events)):
        spec["nodeName"] = node if node != unknown.SOME_NODE else spec.get("nodeName", node)
    has_states = status.get("containerStatuses") or status.get("initContainerStatuses")
    if unknown.STATUSES in draft.unknown and not has_states and (reason := waiting_reason(events)):
        state = {"waiting": {"reason": reason}}
        status["containerStatuses"] = [{"name": unknown.NO_NAME, "state": state}]
    _complete_phase(draft, events)
    is_placed = status["phase"] != "Pending" or status.get("containerStatuses")
    if is_placed and unknown.NODE_NAME in draft.unknown and not spec.get("nodeName"):
        spec["nodeName"] = unknown.SOME_NODE
    has_all = draft.unknown.isdisjoint((unknown.CONDITIONS, unknown.VOLUMES, unknown.NODE_NAME))
    if events or "conditions" in status or not (has_all and draft.value.get(NO_EVENTS)):
        draft.unknown.add(unknown.CONDITIONS)
    for container in spec.get("containers", ()) if unknown.CONTAINERS in draft.unknown else ():
        # A limit would stand in for a request that is only cut off.
        requests, limits = (container["resources"].get(side, {}) for side in ("requests", "limits"))
        container["resources"]["limits"] = {name: limits[name] for name in requests.keys() & limits}
    if metadata.get("creationTimestamp") is None:  # the pod is at least as old
        ages = [row.first_age for row in events if row.first_age is not None]
        metadata["creationTimestamp"] = status.get("startTime") or max(ages, default=None)
    for row in events:
        is_scheduler = source_of(row) not in ("", "karpenter")
        if is_scheduler and row.reason in (FAILED_SCHEDULING, "Scheduled"):
            spec["schedulerName"] = row.source
        if "preemptionPolicy=Never" in row.message:
            spec["preemptionPolicy"] = "Never"


def _complete_phase(draft: Draft, events: Sequence[EventRow]) -> None:
    """Give a pod its likeliest phase. That stays unknown unless the text shows that it waits."""
    status = draft.value["status"]
    has_node = bool(draft.spec.get("nodeName"))
    if status.get("phase", "Pending") not in _PHASES:  # the line is of another object
        del status["phase"]
        draft.unknown.add(unknown.PHASE)
    if "phase" in status and unknown.PHASE not in draft.unknown:
        return
    states = [container["state"] for container in status.get("containerStatuses", ())]
    is_ready = {"type": "Ready", "status": "True"} in status.get("conditions", ())
    is_ready = is_ready or any(
        container.get("ready") for container in status.get("containerStatuses", ())
    )
    is_started = any("waiting" not in state for state in states) or any(
        row.reason == "Started" for row in events
    )
    is_started = is_started or is_ready or (not states and "deletionTimestamp" in draft.metadata)
    status.setdefault("phase", "Running" if is_started else "Pending")
    has_none = not has_node and unknown.NODE_NAME not in draft.unknown
    if status["phase"] == "Pending" and (has_none or shows_pending(events)):
        draft.unknown.discard(unknown.PHASE)


def _complete_claim(draft: Draft, drafts: Drafts) -> None:
    """Give a claim the size of its volume, and the pod whose ephemeral volume it is."""
    spec = draft.spec
    status = draft.value["status"]
    status.setdefault("phase", "Bound" if spec.get("volumeName") else "Pending")
    if status["phase"] == "Bound":
        spec["resources"] = {"requests": status.get("capacity", {})}
        draft.unknown.discard(unknown.CLAIM_REQUEST)
    volume = drafts.get(Key("PersistentVolume", "", spec.get("volumeName", "")))
    if volume and not spec.get("accessModes"):  # describe prints those of the claim's status
        spec["accessModes"] = volume.spec.get("accessModes", [])
    _, namespace, name = draft.key
    for dash in re.finditer("-", name[:253]):
        pod = Key("Pod", namespace, name[: dash.start()])
        volumes = drafts[pod].spec.get("volumes", ()) if pod in drafts else ()
        if any(
            "ephemeral" in candidate and candidate["name"] == name[dash.end() :]
            for candidate in volumes
        ):
            owner = {"kind": "Pod", "name": pod.name, "uid": pod.uid, "controller": True}
            set_field(draft.value, unknown.OWNERS, [owner])


def _allow_for_old_kubectl(pods: Iterable[Draft]) -> None:
    """Allow for kubectl before 1.25, which prints no spread rules, and before 1.19 no operators."""
    for pod in pods:
        pod.unknown.add(unknown.SPREAD)
        bare = [
            toleration
            for toleration in pod.spec.get("tolerations", ())
            if "key" in toleration and "value" not in toleration
        ]
        for entry in bare if all(other["operator"] == "Equal" for other in bare) else ():
            entry["operator"] = "Exists"  # the usual one for a key without a value


def _complete_templates(pods: Iterable[Draft], drafts: Drafts) -> None:
    """Give each template the rules of its pod that were not printed for it, a Pending pod's first.

    They stay unknown. Without them, the pod would seem to have got its rules from a webhook.
    """
    specs: dict[Key, Raw] = {}
    for pod in sorted(pods, key=lambda draft: bool(draft.spec.get("nodeName"))):
        listed = pod.spec.get("tolerations", ())
        written = [
            toleration
            for toleration in listed
            if not toleration.get("key", "").startswith(TAINT_PREFIX)
        ]
        for owner in pod.owners:
            above = Key(_ABOVE.get(owner.kind, ""), owner.namespace, owner.name.rpartition("-")[0])
            for key in drafts.keys() & {owner, above}:
                specs.setdefault(key, pod.spec | {"tolerations": written})
    for key, spec in specs.items():
        start = ("spec.jobTemplate." if key.kind == "CronJob" else "") + "spec.template.spec."
        for name, value in spec.items():
            if start + name in drafts[key].unknown and name != "containers":
                set_field(drafts[key].value, start + name, value)


def with_manifest(item: Object, lacks: Set[str], builder: SnapshotBuilder) -> Object:
    """Give a Pending pod the fields that it `lacks`, if a file has its manifest or its workload's.

    They stay unknown, since the manifest may be another version.
    """
    if not isinstance(item, Pod) or not item.pending:
        return item
    spec = next(_written_specs(item, builder), None)
    names = (name for path, name in _WRITTEN.items() if path in lacks)
    written = {name: getattr(spec, name) for name in names if spec and not getattr(item.spec, name)}
    return item.with_spec(**written)


def with_written_request(item: Object, lacks: set[str], builder: SnapshotBuilder) -> Object:
    """Give an unbound claim the size and access modes of its manifest. They cannot have changed."""
    if not isinstance(item, PersistentVolumeClaim) or unknown.CLAIM_REQUEST not in lacks:
        return item
    written = builder.objects(PersistentVolumeClaim).get(key_of(item))
    if written is None or item.status.phase != "Pending":
        return item
    lacks -= {unknown.CLAIM_REQUEST, unknown.CLAIM_MODES}
    modes = written.spec.access_modes
    resources = written.spec.resources
    return replace(item, spec=replace(item.spec, access_modes=modes, resources=resources))


def _written_specs(pod: Pod, builder: SnapshotBuilder) -> Iterator[PodSpec]:
    """Yield the specs of the pod's manifests. The only manifest is that of a pod without a name."""
    if stored := builder.objects(Pod).get(pod.key):
        yield stored.spec
    stem = pod.key.rpartition("-")[0]
    found = list[Workload | None]()
    for kind in kinds.WORKLOADS:
        if pod.name == unknown.UNNAMED:
            found += builder.objects(kind).values()
        else:
            key = stem.rpartition("-")[0] if kind.uses_replica_sets else stem
            found.append(builder.objects(kind).get(key))
    if pod.name != unknown.UNNAMED or len(found) == 1:
        yield from (workload.template.spec for workload in found if workload)


def _link_claims(pods: Sequence[Draft], claims: Sequence[Draft], events: Events) -> None:
    """Give an unbound claim to the pods that it names, or else to the only one that waits."""
    unbound = [draft for draft in claims if draft.phase == "Pending"]
    lacking = [draft for draft in pods if unknown.VOLUMES in draft.unknown and not draft.claims]
    messages = {
        draft.key: " ".join(row.message for row in events.get(draft.key, ())) for draft in lacking
    }
    waiting = [draft.key for draft in lacking if re.search(WAITS_FOR_CLAIM, messages[draft.key])]
    by_key = {draft.key: draft for draft in lacking}
    for claim in unbound:
        _, namespace, name = claim.key
        users = [Key("Pod", namespace, user) for user in claim.value.get(USERS, ())]
        is_only = len(unbound) == len(waiting) == 1 and waiting[0].namespace == namespace
        if is_only and (not users or waiting[0].name == unknown.UNNAMED):
            users = waiting
        for key in by_key.keys() & users:
            volume = {"name": name, "persistentVolumeClaim": {"claimName": name}}
            by_key[key].spec.setdefault("volumes", []).append(volume)


def _pin_daemon_pods(pods: Iterable[Draft], nodes: Sequence[Draft]) -> None:
    """Tie a DaemonSet's waiting pod to the only selected node that lacks such a pod."""
    unplaced = (pod for pod in pods if not pod.spec.get("nodeName"))
    per_node = {kind.kind_name for kind in kinds.WORKLOADS if kind.one_per_node}
    waiting = {key: pod for pod in unplaced for key in pod.owners if key.kind in per_node}
    served = {
        (row[0], row[1].rpartition("-")[0], node.metadata["name"])
        for node in (nodes if waiting else ())
        for row in node.value.get(unknown.NODE_PODS, {}).get("rows", ())
    }
    for owner, pod in islice(waiting.items(), _MAX_PINNED):
        wanted = pod.spec.get("nodeSelector", {}).items()
        selected = (
            draft.key.name for draft in nodes if wanted <= draft.metadata.get("labels", {}).items()
        )
        free = [name for name in selected if (owner.namespace, owner.name, name) not in served]
        if len(free) == 1:
            term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": free}]}
            set_field(pod.value, f"{unknown.AFFINITY}.{_REQUIRED_NODES}", [term])
