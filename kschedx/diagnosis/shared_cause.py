"""Decides which Pending pods have the same cause, and so share one entry in an overview.

The list of all Pending pods has one entry for 40 pods that wait for the same full pool. Its text is
the `shared_reason` of their diagnosis, and must be true of each of them. So `shared_cause_key`
builds a key from every value that this text names, and pods with equal keys share the entry. The
*facts* of a diagnosis are the fields of its class.
"""

from collections.abc import Callable, Hashable, Mapping
from typing import Any, Final

from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.decision import early_causes
from kschedx.diagnosis.diagnoses.scheduler.fits import last_attempt_failed
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.leads.lead import Lead
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.startup.start_progress import unmounted_volumes
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.cluster.workloads.workload_progress import has_unseen_change
from kschedx.model.ecosystem.gates import known_gate
from kschedx.replay.autoscalers.scale_up import Obstacle
lazy from kschedx.diagnosis.diagnoses.scheduler.not_replayed import shown_state
lazy from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import (
    resources_exceeding_every_node,
)
lazy from kschedx.diagnosis.diagnoses.scheduler.shown_states import StateKind

_SHARED_FACTS: Final[Mapping[str, str]] = frozendict() | {
    # A pod that has a node
    "rejected-by-kubelet": "error",
    "being-deleted": "",
    "own-node-down": "ready pinned",
    "volume-elsewhere": "",
    "claim-needs-scheduler": "",
    "wrong-platform": "os architecture reported",
    "image-not-pulled": "phrase",
    "missing-configuration": "kind name lacks_key key",
    "memory-limit-too-low": "limit",
    "init-container-unfinished": "container fails sidecar",
    "container-not-created": "container",
    "volume-not-mounted": "event phrase",
    "no-ip-address": "",
    "sandbox-not-created": "event phrase",
    "starting": "",
    "kubelet-silent": "",
    "not-started": "pulling",
    # The scheduler
    "fields-not-read": "",
    "nodes-not-read": "",
    "other-scheduler": "scheduler_name queue",
    "unknown-scheduler": "scheduler_name",
    "scheduling-gated": "missing_label",
    "gang-not-checked": "",
    "scheduler-outdated": "",
    "scheduler-disagrees": "",
    "scheduler-silent": "",
    "fits-now": "",
    "outdated-revision": "",
    "rollout-stuck": "domains",
    "termination-stuck": "pod",
    "waits-for-termination": "",
    "nomination-outdated": "",
    # Volumes and devices
    "provisioning-failed": "driver",
    "claim-missing": "",
    "claim-terminating": "",
    "foreign-claim": "",
    "volume-lost": "",
    "no-default-class": "default_class",
    "class-missing": "storage_class",
    "no-matching-volume": "storage_class nodes_with_volume",
    "provisioner-absent": "driver",
    "volume-not-created": "driver",
    "claim-tied-to-node": "node_exists",
    "volume-node-gone": "nodes",
    "volume-unreachable": "label values unlabelled",
    "volume-label-conflict": "",
    "volumes-apart": "",
    "storage-capacity-not-published": "storage_class",
    "volume-in-use": "volume",
    "volume-on-node": "label values",
    "volume-in-zone": "values",
    "class-topology": "storage_class",
    "storage-full": "storage_class",
    "volume-limit": "driver",
    "device-claim-not-created": "template exists",
    "device-class-missing": "device_class",
    "device-selector-fails": "device_class error",
    "devices-out-of-reach": "",
    "devices-in-use": "device_class",
    "unsuitable-devices": "device_class obstacle",
    # Nodes and neighbours
    "partner-pending": "partners",
    "partner-misplaced": "",
    "too-few-domains": "topology_key domain_count min_domains",
    "spread-blocked": "topology_key domains",
    "more-replicas-than-domains": "topology_key",
    "kept-apart": "selector",
    "repelled": "selector",
    "host-port-in-use": "ports own_replicas",
    "named-node-missing": "",
    "outdated-node-rule": "requirement",
    "no-matching-node": "",
    "control-plane-only": "",
    "selected-nodes-tainted": "wanted",
    "drain-held-up": "budget",
    "unhealthy-nodes": "key",
    "no-network-plugin": "",
    "startup-taint": "key",
    "cordoned-nodes": "",
    "leaving-nodes": "",
    "mixed-causes": "",
    # Room
    "request-raised": "resource source name",
    "autoscaler-held-back": "",
    "resource-missing": "resource",
    "room-reserved": "node pods",
    "preemption-refused": "",
    "daemon-node-full": "resource",
    "no-pod-slot": "",
    "resource-used-up": "resource",
    "nodes-full": "",
    # Workloads
    "selects-no-node": "label",
    "controller-silent": "controller",
    "pods-not-ready": "in_rollout",
    "pods-on-dead-node": "nodes",
}
"""For each code of a diagnosis, the names of the facts that must be equal, separated by spaces.

An empty string means that no fact matters. For a code that is not listed, all facts matter.
"""
_CODES_NAMING_AUTOSCALER: Final = ("autoscaler-held-back", "resource-missing", "room-reserved")
"""The codes of the diagnoses whose own reason says what the autoscaler does."""


def _error_of_kubelet(evidence: Evidence, _: Any) -> Hashable:
    """Return a key for the error that the kubelet reports for the pod; None without one."""
    progress = evidence.start_progress
    symptom = progress.symptom if progress is not None else None
    if symptom is None:
        return None
    is_stale = symptom.is_stale(evidence.cluster.calendar)
    return symptom.short_excerpt or symptom.reason, is_stale, *unmounted_volumes(symptom)


def _state_shown_by_input(evidence: Evidence, _: Any) -> Hashable:
    """Return a key for what the input itself shows about a pod that could not be replayed.

    That is the field that shows the pod's state, or else the main reasons in the scheduler's
    message. For a pod that has a node, the reasons of its Warnings count too.
    """
    pod = evidence.pod
    shown = shown_state(evidence)
    recorded = evidence.recorded_message
    # A pod that is tied to a node, or too large for each, needs other advice for the same reasons.
    message = recorded and (
        recorded.main_reasons,
        recorded.is_pinned,
        tuple(resources_exceeding_every_node(recorded, evidence)),
    )
    if shown and shown.kind in (StateKind.NODE_ANNOUNCED, StateKind.NO_NODE_ADDED):
        return shown.reason, message  # each pod has an event of its own
    if shown and (origin := shown.origin):
        object_shown = (
            pod.status.nominated_node_name if origin.kind == Pod.kind_name else origin.name
        )
        return origin.field, object_shown
    events = events_of(evidence.snapshot, pod) if pod.spec.node_name else ()
    return message, frozenset(event.reason for event in events if event.is_warning)


def _lacking_resources(evidence: Evidence, _: Any) -> Hashable:
    """Return the resources that the nodes lack, and whether every node lacks them; or None."""
    shortage = evidence.shortage
    return shortage and (
        frozenset(shortage.short_on_all_nodes or shortage.resources),
        bool(shortage.short_on_all_nodes),
    )


def _last_obstacle(evidence: Evidence, _: Any) -> Hashable:
    """Return a key for the cause on the nodes that pass the most checks; () if there are none."""
    return tuple(
        (group.cause.code, group.cause.short_label()) for group in evidence.remaining_groups[-1:]
    )


def _holders_of_port(evidence: Evidence, diagnosis: Any) -> Hashable:
    """Return the workloads that hold the pod's host port; None if their names do not matter."""
    # Each pod of a DaemonSet meets another holder, such as the static pod of its node.
    return None if diagnosis.own_replicas or is_one_per_node(evidence.pod) else diagnosis.workloads


def _obstacle_of_rollout(evidence: Evidence, diagnosis: Any) -> Hashable:
    """Return what blocks a rollout's new pod, in which pools, and what stops the autoscaler."""
    pools = tuple(pool.name for pool in evidence.target_pools.pools)
    return (
        _last_obstacle(evidence, diagnosis),
        pools,
        evidence.scale_up and evidence.scale_up.obstacle,
    )


def _pods_that_end(evidence: Evidence, _: Any) -> Hashable:
    """Return the keys of the workload's pods that are terminating or have ended."""
    pods = evidence.subject.pods if evidence.subject else ()
    return tuple(pod.key for pod in pods if pod.terminating or pod.terminal)


def _container_progress(evidence: Evidence, _: Any) -> Hashable:
    return evidence.pod.all_containers_running, evidence.pod.has_started_container


def _gate_or_gate_names(_: Evidence, diagnosis: Any) -> Hashable:
    """Return the first of the pod's scheduling gates that kschedx knows, or else all names."""
    known_gates = filter(None, map(known_gate, diagnosis.gates))
    return next(known_gates, diagnosis.gates)


def _has_unseen_change(evidence: Evidence, _: Any) -> Hashable:
    """Return whether the workload has a change that its controller has not seen yet."""
    return evidence.subject and has_unseen_change(evidence.subject.item)


_FURTHER_VALUES: Final[Mapping[str, Callable[[Evidence, Any], Hashable]]] = frozendict() | {
    "being-deleted": lambda _, diagnosis: bool(diagnosis.node),
    "image-not-pulled": _error_of_kubelet,
    "container-not-created": _error_of_kubelet,
    "volume-not-mounted": _error_of_kubelet,
    "sandbox-not-created": _error_of_kubelet,
    "not-started": _container_progress,
    "kubelet-silent": lambda evidence, diagnosis: diagnosis.lacks_status(evidence),
    "fields-not-read": _state_shown_by_input,
    "nodes-not-read": _state_shown_by_input,
    "scheduling-gated": _gate_or_gate_names,
    "scheduler-disagrees": lambda evidence, _: last_attempt_failed(evidence.pod),
    "rollout-stuck": _obstacle_of_rollout,
    "claim-missing": lambda _, diagnosis: None if diagnosis.creator else diagnosis.claim_name,
    "spread-blocked": _last_obstacle,
    "host-port-in-use": _holders_of_port,
    "no-matching-node": lambda _, diagnosis: diagnosis.unmet[:1],
    "mixed-causes": _last_obstacle,
    "other-cause": lambda evidence, _: tuple(c.short_label() for c in early_causes(evidence)),
    "pod-too-large": lambda evidence, _: bool(
        evidence.shortage and evidence.shortage.other_rejection_groups
    ),
    "resource-used-up": lambda _, diagnosis: diagnosis.most_free > 0,
    "nodes-full": _lacking_resources,
    "controller-silent": _has_unseen_change,
    "pods-missing": _pods_that_end,
    "pods-not-ready": lambda _, diagnosis: len(diagnosis.pods),
}
"""For each code of a diagnosis, a function that returns further values that must be equal.

These are the values that the diagnosis's text takes from the evidence, or from only a part of a
fact. Each function gets the evidence and the diagnosis.
"""


def shared_cause_key(
    diagnosis: Diagnosis, evidence: Evidence, lead: Lead | None, *, only_lead: bool
) -> Hashable:
    """Return a key that is equal for the pods or workloads that have the same cause.

    `lead` is the finding on whose fault it is, such as a broken agent, if the entry names one.
    `only_lead` means that the entry has the lead instead of the diagnosis's reason, so that the
    facts of the diagnosis do not matter.
    """
    code = diagnosis.code
    chain = lead.chain if lead else ()  # the lead, and the leads behind it
    lead_keys = tuple(_lead_key(link, evidence) for link in chain)
    if only_lead:
        return code, lead_keys
    facts = _SHARED_FACTS[code].split() if code in _SHARED_FACTS else diagnosis.__struct_fields__
    names_autoscaler = code in _CODES_NAMING_AUTOSCALER or diagnosis.autoscaler_clause(evidence)
    return (
        code,
        lead_keys,
        tuple(getattr(diagnosis, fact) for fact in facts),
        further_values(diagnosis, evidence),
        _autoscaler_obstacle_key(evidence.scale_up)
        if evidence.scale_up and names_autoscaler
        else None,
        _refusal_key(evidence),
    )


def further_values(diagnosis: Diagnosis, evidence: Evidence) -> Hashable:
    """Return the values that tell apart two causes with equal facts; None if there are none."""
    values_of = _FURTHER_VALUES.get(diagnosis.code)
    return values_of(evidence, diagnosis) if values_of else None


def _lead_key(lead: Lead, evidence: Evidence) -> Hashable:
    """Return what identifies a lead. The same Warning on two pods is one cause."""
    if lead.subject != object_name(evidence.pod):
        return lead.code, lead.subject
    # The lead is about the pod itself, so use the reason of its event instead of the pod's name.
    events = events_of(evidence.snapshot, evidence.pod)
    return lead.code, *(event.reason for event in events if event.source == lead.source)


def _refusal_key(evidence: Evidence) -> Hashable:
    """Return a key for the API server's refusal to create a workload's pods; None without one."""
    refusal = evidence.subject.state.main_cause if evidence.subject else None
    if isinstance(refusal, QuotaRefusal):
        # `requested_amount` is 0 if the quota refuses the pod for a missing request, and not for
        # lack of room.
        return (
            refusal.object_name,
            refusal.used >= refusal.requested_amount,
            bool(refusal.requested_amount),
        )
    return refusal and (refusal.code, refusal.object_name)


def _autoscaler_obstacle_key(scale_up: ScaleUpReport) -> Hashable:
    """Return what keeps the autoscaler from adding a node. The amounts of a limit do not count."""
    if scale_up.obstacle is Obstacle.LIMIT:
        return scale_up.autoscaler, scale_up.obstacle
    return autoscaler_reaction_key(scale_up)


def autoscaler_reaction_key(scale_up: ScaleUpReport | None) -> Hashable:
    """Return a value that is equal for pods that an autoscaler treats alike."""
    if scale_up is None:
        return None
    common = scale_up.autoscaler, scale_up.adds, scale_up.obstacle
    if (event := scale_up.event) is not None:
        return *common, event.reason, event.taint_text, event.unmet_requirements_text
    forecast = scale_up.forecast
    nearest = None if forecast.expected_node else forecast.likeliest_group
    return (
        *common,
        forecast.new_node_problem,
        forecast.pod_ignored_reason,
        nearest and (nearest.name, nearest.reason),
    )
