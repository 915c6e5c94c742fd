"""Withholds the explanation of a pod if it depends on fields that the input does not show.

Users paste the output of `kubectl describe` or `kubectl get`, which leaves out fields such as a
pod's affinity. kschedx's *replay*, its own computation of what the scheduler decides, may then be
wrong, and so may the *diagnosis* that is derived from it, such as "pod-too-large". In that case the
answer reports an `InputGap` instead: what the input lacks. The *recorded message* is what the real
scheduler wrote into the pod's PodScheduled condition, and can confirm a diagnosis. The second
argument of `InputGap.of`, such as "pods,events", says what to fetch with `kubectl get`.
"""

import re
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.undecided import KindsNotRead
from kschedx.diagnosis.diagnoses.storage.claims import claims_of
from kschedx.diagnosis.diagnoses.table import diagnose
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.diagnosis.reported.gaps import (
    AFFINITY,
    OTHER_NODES,
    InputGap,
    describe_missing_fields,
    gap_in,
    has_all_node_fields,
)
from kschedx.diagnosis.reported.placement import terminating_victims
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.diagnosis.situation import LACKS_A_NODE
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import CSIStorageCapacity, PersistentVolumeClaim
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt
lazy from kschedx.diagnosis.diagnoses.storage.provisioners import bindable_volume_name

_CODES_WITHOUT_REPLAY: Final = (
    "kinds-not-read",
    "nodes-not-read",
    "provisioning-failed",
    "rule-not-replayed",
)
"""The codes of the diagnoses that do not depend on a replay."""
_CODES_FROM_STATUS: Final = ("starting", "kubelet-silent", "not-started", "has-a-node")
"""The codes of the diagnoses that draw a conclusion from missing container statuses or events."""
_CODES_OF_FITTING_PODS: Final = (
    "fits-now",
    "scheduler-silent",
    "scheduler-disagrees",
    "scheduler-outdated",
)
"""The codes of the diagnoses which claim that no scheduling rule rejects the pod."""
_CODES_FROM_NODE_TABLE: Final = ("cordoned-nodes", "unhealthy-nodes")
"""The codes of the diagnoses for which the table of `kubectl get nodes` shows enough."""
_CONFIRMING_TEXTS: Final = frozendict() | {
    "resource-missing": "Insufficient {}",
    "pod-too-large": "Insufficient {}",
    "topology-label-missing": "missing required label",
    "scheduler-disagrees": 'running Bind plugin "',
}
"""For the code of a diagnosis, the text that the recorded message must contain to confirm it.

"{}" stands for the name of the resource. If the message lacks the text, the diagnosis may be about
nodes that an unknown affinity excludes anyway.
"""


def drop_unproven_results(evidence: Evidence) -> Evidence:
    """Return the evidence about a pod, without the results that depend on unknown fields.

    If the diagnosis itself depends on such a field, the result has only an `input_gap`, and no
    replay.
    """
    gap = _find_gap(evidence)
    if gap is not None:
        empty_attempt = Attempt(evidence.attempt.pod, evidence.attempt.scheduler)
        return Evidence(empty_attempt, evidence.cluster, was_replayed=False, input_gap=gap)
    if evidence.evidence_if_tried:
        # `evidence_if_tried` predicts what would happen to a pod that the scheduler skips, such as
        # a gated pod. No recorded message can confirm that prediction.
        return replace(evidence, evidence_if_tried=None, reason_if_tried="")
    return evidence


def _find_gap(evidence: Evidence) -> InputGap | None:
    """Return what the input lacks for the pod's diagnosis; None if the diagnosis can be trusted."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    diagnosis = diagnose(evidence)
    missing_fields = describe_missing_fields(pod, snapshot)
    unknown_of_pod = snapshot.unknown_fields_of(pod)
    if isinstance(diagnosis, KindsNotRead) and unknown_of_pod and quoted_reason(pod):
        return _gap_for_unread_kinds(diagnosis, pod, snapshot)
    if (
        diagnosis.code in _CODES_WITHOUT_REPLAY
        or pod.terminal
        or pod.terminating
        or not missing_fields
    ):
        return None
    if evidence.placement is not None:  # The pod has a node.
        return _gap_for_pod_with_node(diagnosis, pod, snapshot)
    if unknown.PHASE in unknown_of_pod:
        return InputGap.of(("the pod's state",))

    # A pod with a nominated node may be waiting for the victims of its preemption to terminate. If
    # other pods or their states are unknown, finding no such victim proves nothing.
    nominated_node = pod.status.nominated_node_name
    lacks_pod_states = (
        unknown.PHASE in snapshot.coverage.unknown_fields_in(Pod) or snapshot.coverage.lacks_pods
    )
    if (
        nominated_node
        and lacks_pod_states
        and not terminating_victims(evidence.attempt.pod, evidence.cluster)
    ):
        return InputGap.of((f"the states of the pods on {nominated_node}",))
    return _gap_in_replay(diagnosis, evidence)


def _gap_for_unread_kinds(diagnosis: KindsNotRead, pod: Pod, snapshot: Snapshot) -> InputGap:
    """Return the gap for a pod that depends on kinds of objects which the input does not list."""
    kinds = diagnosis.kinds
    if PersistentVolumeClaim.kind_name not in kinds or any(claims_of(pod, snapshot)):
        return InputGap.of((f"the list of all {join_few_names(kinds)} objects",))
    recorded = quoted_reason(pod)
    rules = (AFFINITY,) if "affinity rules" in recorded else ()
    return InputGap.of((*rules, "the pod's claims"), recorded=recorded)


def _gap_for_pod_with_node(diagnosis: Diagnosis, pod: Pod, snapshot: Snapshot) -> InputGap | None:
    """Return a gap if the input does not show how far a scheduled pod has started; else None."""
    unknown_of_pod = snapshot.unknown_fields_of(pod)
    lacks_progress = unknown.STATUSES in unknown_of_pod or unknown.EVENTS in unknown_of_pod
    if diagnosis.code == "starting" and unknown_of_pod:
        # Only the Scheduled event shows that the pod got its node a short while ago.
        lacks_progress = lacks_progress or not events_of(snapshot, pod, "Scheduled")
    is_guess = pod.pending and lacks_progress and diagnosis.code in _CODES_FROM_STATUS
    if is_guess or unknown.PHASE in unknown_of_pod:
        return InputGap.of(("the pod's state",), "pods,events")
    return None


def _gap_in_replay(diagnosis: Diagnosis, evidence: Evidence) -> InputGap | None:
    """Return the gap for a pod without a node; None if its diagnosis can be trusted.

    `gap_in` compares the replay as a whole with the recorded message. This function adds the
    exceptions and the further conditions of particular diagnoses.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    attempt = evidence.attempt
    code = diagnosis.code
    gap = gap_in(attempt, snapshot)
    recorded = evidence.message_agreement.recorded
    # It is "" for a diagnosis that needs no confirmation, and every message contains "".
    confirming_text = _CONFIRMING_TEXTS.get(code, "").format(getattr(diagnosis, "resource", ""))
    knows_containers = unknown.CONTAINERS not in snapshot.unknown_fields_of(pod)
    lacks_nodes = gap is not None and gap.lacking == OTHER_NODES
    has_essentials = knows_containers and not lacks_nodes

    # A failure in the Bind plugin shows that the real scheduler has found a node, too.
    only_binding_failed = code == "scheduler-disagrees" and confirming_text in recorded
    if only_binding_failed and has_essentials and has_all_node_fields(snapshot):
        return _gap_in_storage_or_workload(code, evidence)
    if gap is not None and gap.matches_no_node:
        # The unknown affinity does not matter if the pod's known rules already exclude all nodes.
        return _gap_in_storage_or_workload(code, evidence) if code == "no-matching-node" else gap

    # Some diagnoses are doubtful even if `gap_in` accepts the replay.
    evaluates_nodes = not (attempt.prefilter_rejection or attempt.pre_enqueue_rejection)
    # The input may not show which init containers are sidecars. Only the message's part on
    # preemption then shows whether a sidecar makes the pod larger than a node.
    message_differs = evidence.message_agreement.status is AgreementStatus.DIFFERS
    may_be_larger = message_differs and pod.spec.init_containers and code not in _CONFIRMING_TEXTS
    is_unconfirmed = recorded and confirming_text not in recorded
    if code in _CODES_OF_FITTING_PODS or (evaluates_nodes and (may_be_larger or is_unconfirmed)):
        gap = gap or InputGap.of(describe_missing_fields(pod, snapshot))
    if gap is None:
        return _gap_in_storage_or_workload(code, evidence)

    # There is a gap. If the known fields alone keep the pod from every node, name that obstacle
    # too. A host port may be no obstacle: two pods can share one on two unknown addresses.
    may_share_port = code == "host-port-in-use" and re.search("Insufficient|Too many", recorded)
    knows_nodes = has_all_node_fields(snapshot) or code in _CODES_FROM_NODE_TABLE
    if evidence.situation in LACKS_A_NODE and has_essentials and knows_nodes and not may_share_port:
        return replace(gap, obstacle_clause=diagnosis.reason(evidence))
    return gap


def _gap_in_storage_or_workload(code: str, evidence: Evidence) -> InputGap | None:
    """Return a gap if the diagnosis needs unknown fields of the pod's storage or workload.

    `code` is the code of the diagnosis. Return None if no such field is needed.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    unbound_claims = [
        claim for _, claim in claims_of(pod, snapshot) if claim.status.phase != "Bound"
    ]
    if any(unknown.CLAIM_CLASS in snapshot.unknown_fields_of(claim) for claim in unbound_claims):
        return InputGap.of(("the class of its claim",))
    if code == "no-matching-volume" and any(
        unknown.CLAIM_REQUEST in snapshot.unknown_fields_of(claim)
        and bindable_volume_name(claim, snapshot)
        for claim in unbound_claims
    ):
        return InputGap.of(("what the claim requests",), "pvc,pv,sc")
    if code.startswith("storage-") and snapshot.coverage.unknown_fields_in(CSIStorageCapacity):
        return InputGap.of(("the nodes of the storage capacities",), "csistoragecapacities")
    if code == "outdated-node-rule" or _may_be_outdated(pod, snapshot):
        return InputGap.of(("the revisions of the pod's workload",), "rc,sts,ds,pods")
    return None


def _may_be_outdated(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether the pod may come from an older revision of its workload.

    That is assumed if the workload's revisions are unknown, and its pod template has a resource
    request that the pod's container of the same name does not have.
    """
    owner = template_owner(pod, snapshot)
    if owner is None or unknown.REVISIONS not in snapshot.unknown_fields_of(owner):
        return False
    pod_requests = {
        container.name: container.resources.requests for container in pod.spec.containers
    }
    for container in owner.template.spec.containers:
        if container.name not in pod_requests:
            continue
        is_subset = container.resources.requests.items() <= pod_requests[container.name].items()
        if not is_subset:
            return True
    return False
