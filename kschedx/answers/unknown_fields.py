"""Keeps answers to what an input with unknown fields proves."""

import re
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.scheduler.undecided import KindsNotRead
from kschedx.diagnosis.explain.diagnoses.storage.claims import claims_of
from kschedx.diagnosis.explain.diagnoses.table import diagnose
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.agreement import AgreementStatus
from kschedx.diagnosis.explain.reported.gaps import (
    AFFINITY,
    OTHER_NODES,
    Gap,
    gap_in,
    has_whole_nodes,
    lacking,
)
from kschedx.diagnosis.explain.reported.placement import terminating_victims
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.explain.situation import LACKS_A_NODE
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import CSIStorageCapacity, PersistentVolumeClaim
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.ownership import template_owner
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt

_UNDECIDED: Final = ("kinds-not-read", "nodes-not-read", "provisioning-failed", "rule-not-replayed")
"""The diagnoses that do not rest on a replay."""
_FROM_STATUS: Final = ("starting", "kubelet-silent", "not-started", "has-a-node")
"""The diagnoses that conclude something from what the containers do not report."""
_FITS: Final = ("fits-now", "scheduler-silent", "scheduler-disagrees", "scheduler-outdated")
"""The diagnoses which claim that no rule rejects the pod."""
_FROM_ROWS: Final = ("cordoned-nodes", "unhealthy-nodes")
"""The diagnoses for which a table of the nodes is enough."""
_CONFIRMED_BY: Final = {
    "resource-missing": "Insufficient {}",
    "pod-too-large": "Insufficient {}",
    "topology-label-missing": "missing required label",
    "scheduler-disagrees": 'running Bind plugin "',
}
"""The diagnoses that need a certain reason in the message, each with that reason.

Without that reason, the diagnosis may be about nodes that an unknown affinity excludes.
"""


def within_known(evidence: Evidence) -> Evidence:
    """Return the evidence, or only the gap in it if its diagnosis rests on an unknown field."""
    gap = _gap(evidence)
    if gap is None:  # no message confirms what would happen to a pod that is not tried
        return (
            replace(evidence, if_tried=None, reason_if_tried="") if evidence.if_tried else evidence
        )
    untried = Attempt(evidence.attempt.pod, evidence.attempt.scheduler)
    return Evidence(untried, evidence.cluster, replayed=False, gap=gap)


def _gap(evidence: Evidence) -> Gap | None:
    pod = evidence.pod
    diagnosis = diagnose(evidence)
    lacks = lacking(pod, evidence.snapshot)
    unknown_of_pod = evidence.snapshot.unknown_fields_of(pod)
    if isinstance(diagnosis, KindsNotRead) and unknown_of_pod and quoted_reason(pod):
        recorded = quoted_reason(pod)
        kinds = diagnosis.kinds
        if PersistentVolumeClaim.kind_name not in kinds or any(claims_of(pod, evidence.snapshot)):
            return Gap.of((f"the list of all {join_few_names(kinds)} objects",))
        rules = (AFFINITY,) if "affinity rules" in recorded else ()
        return Gap.of((*rules, "the pod's claims"), recorded=recorded)
    if diagnosis.code in _UNDECIDED or pod.terminal or pod.terminating or not lacks:
        return None
    if evidence.placement is not None:
        is_cut = not unknown_of_pod.isdisjoint((unknown.STATUSES, unknown.EVENTS))
        if (
            diagnosis.code == "starting" and unknown_of_pod
        ):  # only this event shows that the pod is young
            is_cut = is_cut or not events_of(evidence.snapshot, pod, "Scheduled")
        is_blind = pod.pending and is_cut and diagnosis.code in _FROM_STATUS
        return (
            Gap.of(("the pod's state",), "pods,events")
            if is_blind or unknown.PHASE in unknown_of_pod
            else None
        )
    if unknown.PHASE in unknown_of_pod:
        return Gap.of(("the pod's state",))
    nominated = pod.status.nominated_node_name
    is_listed = (
        unknown.PHASE in evidence.snapshot.unknown_fields_in(Pod) or evidence.snapshot.lacks_pods
    )
    if nominated and is_listed and not terminating_victims(evidence.attempt.pod, evidence.cluster):
        return Gap.of((f"the states of the pods on {nominated}",))
    return _gap_in_replay(diagnosis, evidence)


def _gap_in_replay(diagnosis: Diagnosis, evidence: Evidence) -> Gap | None:
    """Return why the recorded message does not confirm the diagnosis of a pod without a node."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    attempt = evidence.attempt
    code = diagnosis.code
    gap = gap_in(attempt, snapshot)
    recorded = evidence.agreement.recorded
    needed = _CONFIRMED_BY.get(code, "").format(getattr(diagnosis, "resource", ""))
    lacks_nodes = gap is not None and gap.lacking == OTHER_NODES
    is_whole = unknown.CONTAINERS not in snapshot.unknown_fields_of(pod) and not lacks_nodes
    only_binding_failed = code == "scheduler-disagrees" and needed in recorded
    if only_binding_failed and is_whole and has_whole_nodes(snapshot):
        return _gap_in_related(code, evidence)
    if gap is not None and gap.matches_no_node:  # its known rules may exclude all nodes, too
        return _gap_in_related(code, evidence) if code == "no-matching-node" else gap
    is_tried = not (attempt.prefilter or attempt.held)
    # Only the part on preemption shows whether a sidecar makes the pod larger than a node.
    differs = evidence.agreement.status is AgreementStatus.DIFFERS
    may_be_larger = differs and pod.spec.init_containers and code not in _CONFIRMED_BY
    if code in _FITS or (is_tried and (may_be_larger or (recorded and needed not in recorded))):
        gap = gap or Gap.of(lacking(pod, snapshot))
    if gap is None:
        return _gap_in_related(code, evidence)
    # Two pods can share a host port on two addresses, which are not known.
    may_share = code == "host-port-in-use" and re.search("Insufficient|Too many", recorded)
    is_seen = has_whole_nodes(snapshot) or code in _FROM_ROWS
    if evidence.situation not in LACKS_A_NODE or not (is_whole and is_seen) or may_share:
        return gap
    return replace(gap, obstacle=diagnosis.reason(evidence))


def _gap_in_related(code: str, evidence: Evidence) -> Gap | None:
    """Return what the diagnosis needs to know about the pod's claims or workload, and cannot."""
    from kschedx.diagnosis.explain.diagnoses.storage.provisioners import free_volume

    pod = evidence.pod
    snapshot = evidence.snapshot
    claims = [claim for _, claim in claims_of(pod, snapshot) if claim.status.phase != "Bound"]
    if any(unknown.CLAIM_CLASS in snapshot.unknown_fields_of(claim) for claim in claims):
        return Gap.of(("the class of its claim",))
    if code == "no-matching-volume" and any(
        unknown.CLAIM_REQUEST in snapshot.unknown_fields_of(claim) and free_volume(claim, snapshot)
        for claim in claims
    ):
        return Gap.of(("what the claim requests",), "pvc,pv,sc")
    if code.startswith("storage-") and snapshot.unknown_fields_in(CSIStorageCapacity):
        return Gap.of(("the nodes of the storage capacities",), "csistoragecapacities")
    if code == "outdated-node-rule" or _may_be_outdated(pod, snapshot):
        return Gap.of(("the revisions of the pod's workload",), "rc,sts,ds,pods")
    return None


def _may_be_outdated(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether the pod's template has other requests, and no revision says which is newer."""
    owner = template_owner(pod, snapshot)
    if owner is None or unknown.REVISIONS not in snapshot.unknown_fields_of(owner):
        return False
    by_container = {each.name: each.resources.requests.items() for each in pod.spec.containers}
    written = ((c.name, c.resources.requests.items()) for c in owner.template.spec.containers)
    return any(
        name in by_container and not requests <= by_container[name] for name, requests in written
    )
