"""Infers the fields of pasted objects that no line of the text states.

For example, `kubectl describe pod` does not print the pod's scheduler, but the source of its
FailedScheduling event shows it. Most functions here change drafts in place. A draft is an object as
far as the text shows it: `value` has its fields as in JSON, and `unknown_fields` has the paths of
the fields that are missing or only guessed. Constants such as `unknown.PHASE` are those paths,
except for SOME_NODE, UNNAMED and NO_NAME, which stand in for names that the text does not show.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from datetime import datetime
from itertools import islice
from typing import Final

from kschedx.base.record import replace
from kschedx.input.files.builder import SnapshotBuilder
from kschedx.input.pasted.described import FROM_RECENT_KUBECTL, NO_EVENTS, Draft, Key
from kschedx.input.pasted.events import FAILED_SCHEDULING, EventRow, autoscaler_of_message
from kschedx.input.pasted.layouts import CLAIM, USED_BY
from kschedx.input.pasted.sections import JsonFields, set_field, timestamp_before
from kschedx.input.pasted.subjects import (
    REASONS_WITHOUT_NODE,
    node_of,
    oldest_first,
    shows_pending,
    waiting_reason,
)
from kschedx.model.api.meta import Object
from kschedx.model.api.node import TAINT_PREFIX
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.scheduler_advice import WAITS_FOR_CLAIM
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import key_of

Drafts = Mapping[Key, Draft]
Events = Mapping[Key, Sequence[EventRow]]
"""The pasted events, by the object that they are about."""
_PHASES: Final = ("Pending", "Running", "Succeeded", "Failed", "Unknown")
_JOB_FAILURE_REASONS: Final = ("BackoffLimitExceeded", "DeadlineExceeded", "PodFailurePolicy")
"""The reasons of the events with which a Job fails for good."""
_FIELDS_FROM_MANIFEST: Final = frozendict() | {
    unknown.AFFINITY: "affinity",
    unknown.CONTAINERS: "containers",
    unknown.NODE_SELECTOR: "node_selector",
    unknown.TOLERATIONS: "tolerations",
    unknown.VOLUMES: "volumes",
}
"""The fields that a pod may take from a manifest, each with its attribute in PodSpec."""
_PARENT_KIND: Final = frozendict() | {"ReplicaSet": "Deployment", "Job": "CronJob"}
"""The kind that usually owns each kind of a pod's owner."""
_REQUIRED_TERMS_PATH: Final = (
    "nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"
)
_MAX_PINNED: Final = 100
"""Maximum number of DaemonSets for whose waiting pod the node is searched."""


def source_of(row: EventRow) -> str:
    """Return the program that reported the event; empty if it is unknown."""
    # The table of `kubectl get events` does not name the reporting program.
    return row.source or autoscaler_of_message(row.message)


def past_timestamps(draft: Draft, events: Sequence[EventRow]) -> Iterator[str | None]:
    """Yield timestamps that were already past when the object was described.

    None stands for a timestamp that the text lacks.
    """
    status = draft.value.get("status", {})
    created = draft.metadata.get("creationTimestamp")
    yield created
    yield draft.value.get("renewed")  # the RenewTime of a node's Lease
    yield from (condition.get("lastHeartbeatTime") for condition in status.get("conditions", ()))
    # Events come after the creation, and those on a node at about the pod's start or later. So at
    # least the age of the oldest event has passed since each of these two times.
    node_events = [row for row in events if row.source == "kubelet" or row.reason == "Scheduled"]
    for start, later_events in ((created, events), (status.get("startTime"), node_events)):
        age = max((row.first_age or 0 for row in later_events), default=0)
        with suppress(ValueError, OverflowError):  # a custom resource's time is not validated
            if isinstance(start, str):
                # A negative age gives the time `age` seconds later.
                yield timestamp_before(datetime.fromisoformat(start[:19]), -age)


def complete_drafts(drafts: Drafts, events: Events) -> None:
    """Add the fields that follow from the objects' other fields, and from their events."""
    for key, draft in drafts.items():
        _complete_draft(draft, oldest_first(events.get(key, ())), drafts)
    pods = [draft for draft in drafts.values() if draft.kind == "Pod"]
    if not any(FROM_RECENT_KUBECTL in draft.value for draft in drafts.values()):
        _allow_for_old_kubectl(pods)
    _drop_guessed_pending_phases(pods)
    _complete_templates(pods, drafts)
    _link_claims(pods, [draft for draft in drafts.values() if draft.kind == CLAIM], events)
    _link_daemon_sets(pods, events)
    _pin_daemon_pods(pods, [draft for draft in drafts.values() if draft.kind == "Node"])


def _drop_guessed_pending_phases(pods: Sequence[Draft]) -> None:
    """If several pods seem Pending, give the phase Unknown to those whose phase is a guess."""
    pending_pods = [pod for pod in pods if pod.phase == "Pending"]
    if len(pending_pods) <= 1:
        return
    for pod in pending_pods:
        if unknown.PHASE in pod.unknown_fields:
            pod.value["status"]["phase"] = "Unknown"
            pod.spec["nodeName"] = pod.spec.get("nodeName") or unknown.SOME_NODE


def _complete_draft(draft: Draft, events: Sequence[EventRow], drafts: Drafts) -> None:
    """Add the fields that follow from one draft's other fields, and from its sorted events."""
    spec = draft.spec
    status = draft.value.setdefault("status", {})
    # A number is the age from a table, which may have been printed earlier than the events.
    if isinstance(age := draft.metadata.get("creationTimestamp"), int):
        draft.metadata["creationTimestamp"] = max([age, *(row.first_age or 0 for row in events)])
    if draft.kind == "Pod":
        _complete_pod(draft, events)
    elif draft.kind == "DaemonSet" and unknown.REPLICAS in draft.unknown_fields:
        status["desiredNumberScheduled"] = 1  # its events show that it has tried to create a pod
    elif draft.kind == "Job" and any(row.reason in _JOB_FAILURE_REASONS for row in events):
        status["conditions"] = [{"type": "Failed", "status": "True"}]
    elif draft.kind == "Job":
        reasons = [row.reason for row in events if row.reason in ("Suspended", "Resumed")]
        spec.setdefault("suspend", reasons[-1:] == ["Suspended"])
    elif draft.kind == "Deployment":
        reasons = [condition.get("reason") for condition in status.get("conditions", ())]
        spec["paused"] = "DeploymentPaused" in reasons
    elif draft.kind == "Namespace" and status.get("phase") == "Terminating":
        draft.metadata["deletionTimestamp"] = 0  # an age: just now
    elif draft.kind == CLAIM:
        _complete_claim(draft, drafts)


def _complete_pod(draft: Draft, events: Sequence[EventRow]) -> None:
    """Infer a pod's node, container state, phase, age and scheduler."""
    spec = draft.spec
    status = draft.value["status"]
    metadata = draft.metadata
    if unknown.NODE_NAME in draft.unknown_fields and (node := node_of(events)):
        # The placeholder SOME_NODE must not replace a name that the draft already has.
        spec["nodeName"] = node if node != unknown.SOME_NODE else spec.get("nodeName", node)
    has_states = status.get("containerStatuses") or status.get("initContainerStatuses")
    if (
        unknown.STATUSES in draft.unknown_fields
        and not has_states
        and (reason := waiting_reason(events))
    ):
        state = {"waiting": {"reason": reason}}
        status["containerStatuses"] = [{"name": unknown.NO_NAME, "state": state}]
    _complete_phase(draft, events)
    must_have_node = status["phase"] != "Pending" or status.get("containerStatuses")
    if must_have_node and unknown.NODE_NAME in draft.unknown_fields and not spec.get("nodeName"):
        spec["nodeName"] = unknown.SOME_NODE
    # kubectl prints conditions without their reasons and messages. So they are known only if an
    # uncut description shows that the pod has neither conditions nor events.
    is_uncut = draft.unknown_fields.isdisjoint(
        (unknown.CONDITIONS, unknown.VOLUMES, unknown.NODE_NAME)
    )
    if events or "conditions" in status or not (is_uncut and draft.value.get(NO_EVENTS)):
        draft.unknown_fields.add(unknown.CONDITIONS)
    if unknown.CONTAINERS in draft.unknown_fields:
        _drop_limits_without_requests(spec.get("containers", ()))
    if metadata.get("creationTimestamp") is None:
        # The pod is at least as old as its start, and as its first event.
        ages = [row.first_age for row in events if row.first_age is not None]
        metadata["creationTimestamp"] = status.get("startTime") or max(ages, default=None)
    _infer_scheduler_settings(spec, events)


def _drop_limits_without_requests(containers: Iterable[JsonFields]) -> None:
    """Remove each limit that would otherwise be the default for a request that is only cut off."""
    for container in containers:
        resources = container["resources"]
        requests = resources.get("requests", {})
        limits = resources.get("limits", {})
        resources["limits"] = {name: limits[name] for name in requests.keys() & limits}


def _infer_scheduler_settings(spec: JsonFields, events: Sequence[EventRow]) -> None:
    """Set a pod's schedulerName and preemptionPolicy, which only its events show."""
    for row in events:
        # Karpenter reports FailedScheduling too, but is no scheduler.
        is_scheduler = source_of(row) not in ("", "karpenter")
        if is_scheduler and row.reason in (FAILED_SCHEDULING, "Scheduled"):
            spec["schedulerName"] = row.source
        if "preemptionPolicy=Never" in row.message:
            spec["preemptionPolicy"] = "Never"


def _complete_phase(draft: Draft, events: Sequence[EventRow]) -> None:
    """Give a pod without a known phase the likeliest one.

    The phase stays marked as unknown, unless the text proves that the pod is Pending.
    """
    status = draft.value["status"]
    has_node = bool(draft.spec.get("nodeName"))
    # A line such as "Status: Bound" is that of another object.
    if status.get("phase", "Pending") not in _PHASES:
        del status["phase"]
        draft.unknown_fields.add(unknown.PHASE)
    if "phase" in status and unknown.PHASE not in draft.unknown_fields:
        return
    containers = status.get("containerStatuses", ())
    states = [container["state"] for container in containers]
    has_started = (
        any("waiting" not in state for state in states)
        or any(row.reason == "Started" for row in events)
        or {"type": "Ready", "status": "True"} in status.get("conditions", ())
        or any(container.get("ready") for container in containers)
        or (not states and "deletionTimestamp" in draft.metadata)
    )
    is_guess = "phase" not in status
    status.setdefault("phase", "Running" if has_started else "Pending")
    surely_has_no_node = not has_node and unknown.NODE_NAME not in draft.unknown_fields
    if status["phase"] != "Pending":
        return
    if surely_has_no_node or shows_pending(events, has_node=has_node):
        draft.unknown_fields.discard(unknown.PHASE)
        return
    # A nameless piece with a node and old events is what grep leaves of any pod that runs.
    has_only_old_events = events and all(row.reason in REASONS_WITHOUT_NODE for row in events)
    is_bare_piece = is_guess and not states and draft.key.name == unknown.UNNAMED
    if is_bare_piece and has_node and has_only_old_events:
        status["phase"] = "Unknown"


def _complete_claim(draft: Draft, drafts: Drafts) -> None:
    """Infer a claim's phase, size and access modes, and its owner if it is an ephemeral volume."""
    spec = draft.spec
    status = draft.value["status"]
    status.setdefault("phase", "Bound" if spec.get("volumeName") else "Pending")
    if status["phase"] == "Bound":
        spec["resources"] = {"requests": status.get("capacity", {})}
        draft.unknown_fields.discard(unknown.CLAIM_REQUEST)
    volume = drafts.get(Key("PersistentVolume", "", spec.get("volumeName", "")))
    if volume and not spec.get("accessModes"):  # describe prints those of the claim's status
        spec["accessModes"] = volume.spec.get("accessModes", [])
    # The claim of an ephemeral volume is called POD-VOLUME. Both parts may contain dashes, so try
    # each dash. A valid name has at most 253 characters.
    _, namespace, name = draft.key
    for dash in re.finditer("-", name[:253]):
        pod = Key("Pod", namespace, name[: dash.start()])
        volume_name = name[dash.end() :]
        pod_volumes = drafts[pod].spec.get("volumes", ()) if pod in drafts else ()
        if any("ephemeral" in entry and entry["name"] == volume_name for entry in pod_volumes):
            owner = {"kind": "Pod", "name": pod.name, "uid": pod.uid, "controller": True}
            set_field(draft.value, unknown.OWNERS, [owner])


def _allow_for_old_kubectl(pods: Iterable[Draft]) -> None:
    """Allow for what an old kubectl does not print.

    Before 1.25, it omits topology spread constraints. Before 1.19, it also omits the operators of
    tolerations, which then all seem to be "Equal".
    """
    for pod in pods:
        pod.unknown_fields.add(unknown.SPREAD)
        without_value = [
            toleration
            for toleration in pod.spec.get("tolerations", ())
            if "key" in toleration and "value" not in toleration
        ]
        if all(toleration["operator"] == "Equal" for toleration in without_value):
            for toleration in without_value:
                toleration["operator"] = "Exists"  # the usual one for a key without a value


def _complete_templates(pods: Iterable[Draft], drafts: Drafts) -> None:
    """Fill the unknown fields of each workload's pod template from one of its pods.

    The fields stay marked as unknown. If they were empty, the pod would seem to have got its
    scheduling rules from a webhook.
    """
    pod_spec_by_workload: dict[Key, JsonFields] = {}
    # A pod without a node is preferred.
    for pod in sorted(pods, key=lambda draft: bool(draft.spec.get("nodeName"))):
        # Kubernetes itself adds the tolerations for node.kubernetes.io/ to pods.
        template_tolerations = [
            toleration
            for toleration in pod.spec.get("tolerations", ())
            if not toleration.get("key", "").startswith(TAINT_PREFIX)
        ]
        for owner in pod.owners:
            # The ReplicaSet "web-5d8f" belongs to the Deployment "web", and likewise for a Job.
            parent = Key(
                _PARENT_KIND.get(owner.kind, ""), owner.namespace, owner.name.rpartition("-")[0]
            )
            for key in drafts.keys() & {owner, parent}:
                pod_spec_by_workload.setdefault(
                    key, pod.spec | {"tolerations": template_tolerations}
                )
    for key, spec in pod_spec_by_workload.items():
        prefix = ("spec.jobTemplate." if key.kind == "CronJob" else "") + "spec.template.spec."
        for name, value in spec.items():
            if prefix + name in drafts[key].unknown_fields and name != "containers":
                set_field(drafts[key].value, prefix + name, value)


def with_manifest_fields(item: Object, unknown_paths: Set[str], builder: SnapshotBuilder) -> Object:
    """Fill a Pending pod's unknown fields from its manifest or its workload's, if there is one.

    The fields stay marked as unknown, because the manifest may be of another version. Any other
    object is returned unchanged.
    """
    if not isinstance(item, Pod) or not item.pending:
        return item
    manifest_spec = next(_manifest_specs(item, builder), None)
    changes = {}
    for path, attribute in _FIELDS_FROM_MANIFEST.items():
        if manifest_spec and path in unknown_paths and not getattr(item.spec, attribute):
            changes[attribute] = getattr(manifest_spec, attribute)
    return item.with_spec(**changes)


def with_manifest_claim_request(
    item: Object, unknown_paths: set[str], builder: SnapshotBuilder
) -> Object:
    """Give an unbound claim the size and access modes of its manifest, if there is one.

    These fields cannot change while a claim is unbound, so they are removed from `unknown_paths`.
    Any other object is returned unchanged.
    """
    if not isinstance(item, PersistentVolumeClaim) or unknown.CLAIM_REQUEST not in unknown_paths:
        return item
    manifest = builder.objects(PersistentVolumeClaim).get(key_of(item))
    if manifest is None or item.status.phase != "Pending":
        return item
    unknown_paths -= {unknown.CLAIM_REQUEST, unknown.CLAIM_MODES}
    modes = manifest.spec.access_modes
    resources = manifest.spec.resources
    return replace(item, spec=replace(item.spec, access_modes=modes, resources=resources))


def _manifest_specs(pod: Pod, builder: SnapshotBuilder) -> Iterator[PodSpec]:
    """Yield the spec in the pod's own manifest, and then those of workloads that fit its name.

    A pod without a name gets the template of the only workload, if there is exactly one.
    """
    if manifest := builder.objects(Pod).get(pod.key):
        yield manifest.spec
    # A workload's pod is called NAME-SUFFIX, or NAME-HASH-SUFFIX if a ReplicaSet is in between.
    owner_key = pod.key.rpartition("-")[0]
    workloads = list[Workload | None]()
    for kind in kinds.WORKLOADS:
        if pod.name == unknown.UNNAMED:
            workloads += builder.objects(kind).values()
        else:
            key = owner_key.rpartition("-")[0] if kind.uses_replica_sets else owner_key
            workloads.append(builder.objects(kind).get(key))
    if pod.name != unknown.UNNAMED or len(workloads) == 1:
        yield from (workload.template.spec for workload in workloads if workload)


def _link_claims(pods: Sequence[Draft], claims: Sequence[Draft], events: Events) -> None:
    """Add each unbound claim to the pods that mount it, if their own volumes are unknown.

    These are the pods in the claim's section "Used By". Failing that, the only unbound claim is
    given to the only pod whose events say that it waits for a claim.
    """
    unbound_claims = [claim for claim in claims if claim.phase == "Pending"]
    pods_without_claims = [
        pod for pod in pods if unknown.VOLUMES in pod.unknown_fields and not pod.claim_names
    ]
    waiting_keys = []
    for pod in pods_without_claims:
        messages = " ".join(row.message for row in events.get(pod.key, ()))
        if re.search(WAITS_FOR_CLAIM, messages):
            waiting_keys.append(pod.key)
    pod_by_key = {pod.key: pod for pod in pods_without_claims}
    is_single_pair = len(unbound_claims) == len(waiting_keys) == 1
    for claim in unbound_claims:
        _, namespace, name = claim.key
        users = [Key("Pod", namespace, user) for user in claim.value.get(USED_BY, ())]
        belong_together = is_single_pair and waiting_keys[0].namespace == namespace
        # "Used By" wins over the guess, unless the pod has no name by which to find it there.
        if belong_together and (not users or waiting_keys[0].name == unknown.UNNAMED):
            users = waiting_keys
        for key in pod_by_key.keys() & users:
            volume = {"name": name, "persistentVolumeClaim": {"claimName": name}}
            pod_by_key[key].spec.setdefault("volumes", []).append(volume)


def _daemon_kinds() -> set[str]:
    """Return the kinds of workloads that tie each of their pods to one node."""
    return {kind.kind_name for kind in kinds.WORKLOADS if kind.one_per_node}


def _link_daemon_sets(pods: Iterable[Draft], events: Events) -> None:
    """Give each pod without a known owner the DaemonSet whose event says that it has created it.

    This owner matters for scheduling, because it ties the pod to one node.
    """
    daemon_kinds = _daemon_kinds()
    creators: dict[tuple[str, str], Key] = {}
    for key, rows in events.items():
        if key.kind in daemon_kinds:
            creators |= {(key.namespace, row.message): key for row in rows}
    for pod in pods:
        _, namespace, name = pod.key
        if not pod.owners and (creator := creators.get((namespace, f"Created pod: {name}"))):
            owner = {"apiVersion": "apps/v1", "kind": creator.kind, "name": creator.name}
            set_field(pod.value, unknown.OWNERS, [owner | {"controller": True}])


def _pin_daemon_pods(pods: Iterable[Draft], nodes: Sequence[Draft]) -> None:
    """Tie a DaemonSet's waiting pod to its node, if only one selected node lacks such a pod.

    The controller ties each pod to its node by node affinity, which kubectl does not describe.
    """
    unscheduled = (pod for pod in pods if not pod.spec.get("nodeName"))
    daemon_kinds = _daemon_kinds()
    waiting_pod_by_owner = {
        owner: pod for pod in unscheduled for owner in pod.owners if owner.kind in daemon_kinds
    }
    if not waiting_pod_by_owner:
        return
    owners_on_nodes = set()
    for node in nodes:
        for namespace, pod_name, *_ in node.value.get(unknown.NODE_PODS, {}).get("rows", ()):
            owner_name = pod_name.rpartition("-")[0]
            owners_on_nodes.add((namespace, owner_name, node.metadata["name"]))
    for owner, pod in islice(waiting_pod_by_owner.items(), _MAX_PINNED):
        selector = pod.spec.get("nodeSelector", {}).items()
        selected = (
            node.key.name for node in nodes if selector <= node.metadata.get("labels", {}).items()
        )
        vacant = [
            name for name in selected if (owner.namespace, owner.name, name) not in owners_on_nodes
        ]
        if len(vacant) == 1:
            term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": vacant}]}
            set_field(pod.value, f"{unknown.AFFINITY}.{_REQUIRED_TERMS_PATH}", [term])
