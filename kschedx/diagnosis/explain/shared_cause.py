"""The values that pods or workloads must have in common to share an entry of an overview.

They are those that `shared_reason` names, so that it is true of all that share the entry.
"""

from collections.abc import Callable, Hashable, Mapping
from typing import Any, Final

from kschedx.diagnosis.explain.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import early_causes
from kschedx.diagnosis.explain.diagnoses.scheduler.fits import last_attempt_failed
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.leads.lead import Lead
from kschedx.diagnosis.explain.reported.recorded import recorded_message
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.names import object_name
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.start_progress import unmounted_volumes
from kschedx.model.cluster.workload_progress import has_unseen_change
from kschedx.model.ecosystem.gates import known_gate
from kschedx.replay.autoscalers.scale_up import Obstacle

_SHARED_FACTS: Final[Mapping[str, str]] = {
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
"""The names of the facts that count, by the code of a diagnosis. Of any other, all facts count."""
_WITH_AUTOSCALER: Final = ("autoscaler-held-back", "resource-missing", "room-reserved")
"""The diagnoses whose own reason says what the autoscaler does."""


def _error_of_kubelet(evidence: Evidence, _: Any) -> Hashable:
    progress = evidence.placement.progress if evidence.placement else None
    if progress is None or (symptom := progress.symptom) is None:
        return None
    is_stale = symptom.is_stale(evidence.cluster.calendar)
    return symptom.gist or symptom.reason, is_stale, *unmounted_volumes(symptom)


def _shown_by_text(evidence: Evidence, _: Any) -> Hashable:
    """Return what is known of a pod that was not replayed."""
    from kschedx.diagnosis.explain.diagnoses.scheduler.not_replayed import shown_state

    pod = evidence.pod
    shown = shown_state(evidence)
    if shown and (origin := shown.origin):
        about = pod.status.nominated_node_name if origin.kind == Pod.kind_name else origin.name
        return origin.field, about
    recorded = recorded_message(pod)
    events = events_of(evidence.snapshot, pod) if pod.spec.node_name else ()
    return recorded and recorded.reasons, frozenset(e.reason for e in events if e.warning)


def _lacking_resources(evidence: Evidence, _: Any) -> Hashable:
    shortage = evidence.shortage
    return shortage and (
        frozenset(shortage.short_everywhere or shortage.resources),
        bool(shortage.short_everywhere),
    )


def _last_obstacle(evidence: Evidence, _: Any) -> Hashable:
    return tuple((group.cause.code, group.cause.subject()) for group in evidence.left[-1:])


def _holders_of_port(evidence: Evidence, diagnosis: Any) -> Hashable:
    # Each pod of a DaemonSet meets another holder, such as the static pod of its node.
    return None if diagnosis.own_replicas or is_one_per_node(evidence.pod) else diagnosis.workloads


def _obstacle_of_rollout(evidence: Evidence, diagnosis: Any) -> Hashable:
    pools = tuple(pool.name for pool in evidence.target_pools.pools)
    return (
        _last_obstacle(evidence, diagnosis),
        pools,
        evidence.scale_up and evidence.scale_up.obstacle,
    )


def _pods_that_end(evidence: Evidence, _: Any) -> Hashable:
    pods = evidence.subject.pods if evidence.subject else ()
    return tuple(pod.key for pod in pods if pod.terminating or pod.terminal)


_FURTHER_VALUES: Final[Mapping[str, Callable[[Evidence, Any], Hashable]]] = {
    "being-deleted": lambda _, diagnosis: bool(diagnosis.node),
    "image-not-pulled": _error_of_kubelet,
    "container-not-created": _error_of_kubelet,
    "volume-not-mounted": _error_of_kubelet,
    "sandbox-not-created": _error_of_kubelet,
    "not-started": lambda e, _: (e.pod.runs_its_containers, e.pod.has_started_container),
    "kubelet-silent": lambda evidence, diagnosis: diagnosis.lacks_status(evidence),
    "fields-not-read": _shown_by_text,
    "nodes-not-read": _shown_by_text,
    "scheduling-gated": lambda _, d: next(filter(None, map(known_gate, d.gates)), d.gates),
    "scheduler-disagrees": lambda evidence, _: last_attempt_failed(evidence.pod),
    "rollout-stuck": _obstacle_of_rollout,
    "claim-missing": lambda _, diagnosis: None if diagnosis.creator else diagnosis.name,
    "spread-blocked": _last_obstacle,
    "host-port-in-use": _holders_of_port,
    "no-matching-node": lambda _, diagnosis: diagnosis.unmet[:1],
    "mixed-causes": _last_obstacle,
    "other-cause": lambda evidence, _: tuple(c.subject() for c in early_causes(evidence)),
    "pod-too-large": lambda evidence, _: bool(evidence.shortage and evidence.shortage.others),
    "resource-used-up": lambda _, diagnosis: diagnosis.most_free > 0,
    "nodes-full": _lacking_resources,
    "controller-silent": lambda e, _: e.subject and has_unseen_change(e.subject.item),
    "pods-missing": _pods_that_end,
    "pods-not-ready": lambda _, diagnosis: len(diagnosis.pods),
}
"""What the reason of a diagnosis takes from the evidence, or from a part of a fact."""


def shared_cause(
    diagnosis: Diagnosis, evidence: Evidence, lead: Lead | None, *, only_lead: bool
) -> Hashable:
    """Return a value that is equal for the pods or workloads that have the same cause.

    With `only_lead`, the headline has the lead instead of the diagnosis's reason.
    """
    code = diagnosis.code
    leads = tuple(_of_lead(e, evidence) for e in (lead.chain if lead else ()))
    if only_lead:
        return code, leads
    names = _SHARED_FACTS[code].split() if code in _SHARED_FACTS else diagnosis.__struct_fields__
    further = _FURTHER_VALUES.get(code)
    names_autoscaler = code in _WITH_AUTOSCALER or diagnosis.autoscaler_clause(evidence)
    return (
        code,
        leads,
        tuple(getattr(diagnosis, name) for name in names),
        further(evidence, diagnosis) if further else None,
        _obstacle_of(evidence.scale_up) if evidence.scale_up and names_autoscaler else None,
        _refusal(evidence),
    )


def _of_lead(lead: Lead, evidence: Evidence) -> Hashable:
    """Return what identifies a lead. The same Warning on two pods is one cause."""
    if lead.subject != object_name(evidence.pod):
        return lead.code, lead.subject
    events = events_of(evidence.snapshot, evidence.pod)
    return lead.code, *(event.reason for event in events if event.source == lead.source)


def _refusal(evidence: Evidence) -> Hashable:
    refusal = evidence.subject.state.main_cause if evidence.subject else None
    if isinstance(refusal, QuotaRefusal):
        return refusal.name, refusal.used >= refusal.need, bool(refusal.need)
    return refusal and (refusal.code, refusal.name)


def _obstacle_of(scale_up: ScaleUpReport) -> Hashable:
    """Return what keeps the autoscaler from adding a node. The amounts of a limit do not count."""
    if scale_up.obstacle is Obstacle.LIMIT:
        return scale_up.autoscaler, scale_up.obstacle
    return autoscaler_reaction(scale_up)


def autoscaler_reaction(scale_up: ScaleUpReport | None) -> Hashable:
    """Return a value that is equal for pods that an autoscaler treats alike."""
    if scale_up is None:
        return None
    common = scale_up.autoscaler, scale_up.adds, scale_up.obstacle
    if (event := scale_up.event) is not None:
        return *common, event.reason, event.taint, event.mismatch
    forecast = scale_up.forecast
    nearest = None if forecast.node else forecast.nearest
    return *common, forecast.trouble, forecast.reason, nearest and (nearest.name, nearest.reason)
