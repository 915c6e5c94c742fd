"""Keeps answers to what an input with unknown fields proves."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from typing import Final

from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.api.record import replace
from kschedx.api.storage import CSIStorageCapacity, PersistentVolumeClaim
from kschedx.api.words import few_names
from kschedx.cluster.ownership import template_owner
from kschedx.engine.attempt import Attempt
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.scheduler.undecided import KindsNotRead
from kschedx.explain.diagnoses.storage.provisioners import free_volume
from kschedx.explain.diagnoses.table import diagnose
from kschedx.explain.evidence import Evidence
from kschedx.explain.reported.agreement import AgreementStatus, gives_same_reasons
from kschedx.explain.reported.gaps import AFFINITY, OTHER_NODES, Gap, gap_in, lacking
from kschedx.explain.reported.recorded import quoted_reason
from kschedx.explain.situation import LACKS_A_NODE
from kschedx.fixes.edits.edit import Edit, PodEdit, Step
from kschedx.fixes.edits.nodes import AddNode
from kschedx.fixes.fix import Fix, Fixes
from kschedx.fixes.owners import find_object
from kschedx.snapshot import unknown_fields as unknown
from kschedx.snapshot.events import event_subjects
from kschedx.snapshot.snapshot import Snapshot

_UNDECIDED: Final = ("kinds-not-read", "nodes-not-read", "provisioning-failed", "rule-not-replayed")
"""The diagnoses that do not rest on a replay."""
_FROM_STATUS: Final = ("starting", "kubelet-silent", "not-started", "has-a-node")
"""The diagnoses that conclude something from what the containers do not report."""
_FITS: Final = ("fits-now", "scheduler-silent", "scheduler-disagrees", "scheduler-outdated")
"""The diagnoses which claim that no rule rejects the pod."""
_CONFIRMED_BY: Final = {
    "resource-missing": "Insufficient {}",
    "pod-too-large": "Insufficient {}",
    "topology-label-missing": "missing required label",
    "scheduler-disagrees": 'running Bind plugin "',
}
"""The diagnoses that no unknown field can undo, each with the reason that the message must give.

Without that reason, the diagnosis may be about nodes that an unknown affinity excludes.
"""
_UP_TO_LABELS: Final = ("NodeUnschedulable", "NodeName", "TaintToleration", "NodeAffinity")
"""The filters that a node must pass for a message to show that it meets the node affinity."""
_UNPROVEN: Final = ("drop-host-port", "change-host-port", "move-pods", "raise-priority")
"""The edits that rest on hostNetwork or on the rules of other pods."""
_ASSUMED: Final = "The replay assumes that no affinity, which the input lacks, excludes that node."


def only_subject(pods: Iterable[Pod], snapshot: Snapshot) -> Pod | None:
    """Return the pod that an excerpt is about: the only Pending one, or the only described one."""
    pending = [pod for pod in pods if pod.pending]
    described = [pod for pod in pending if unknown.OWNERS not in snapshot.unknown_of(pod)]
    has_others = any(quoted_reason(pod) for pod in pending if pod not in described[:1])
    found = described if described and not has_others else pending
    return found[0] if len(found) == 1 else None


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
    pod, diagnosis = evidence.pod, diagnose(evidence)
    lacks, own = lacking(pod, evidence.snapshot), evidence.snapshot.unknown_of(pod)
    if isinstance(diagnosis, KindsNotRead) and own and quoted_reason(pod):
        lacks_claims = PersistentVolumeClaim.kind_name in diagnosis.kinds
        rules = (AFFINITY,) if "affinity rules" in quoted_reason(pod) else ()
        words = (*rules, "the pod's claims")
        return Gap.of(words, "pods,pvc,pv,sc,csinodes") if lacks_claims else None
    if diagnosis.code in _UNDECIDED or pod.terminal or pod.terminating or not lacks:
        return None
    if evidence.placement is not None:
        is_blind = pod.pending and unknown.STATUSES in own and diagnosis.code in _FROM_STATUS
        return Gap.of(("the pod's state",), "pods") if is_blind or unknown.PHASE in own else None
    return _gap_in_replay(diagnosis, evidence)


def _gap_in_replay(diagnosis: Diagnosis, evidence: Evidence) -> Gap | None:
    """Return why the recorded message does not confirm the diagnosis of a pod without a node."""
    pod, snapshot, attempt, code = evidence.pod, evidence.snapshot, evidence.attempt, diagnosis.code
    gap, recorded = gap_in(attempt, snapshot), evidence.agreement.recorded
    is_confirmed = (
        _CONFIRMED_BY.get(code, "").format(getattr(diagnosis, "resource", "")) in recorded
    )
    is_whole = unknown.CONTAINERS not in snapshot.unknown_of(pod) and not (
        gap and gap.lacking == OTHER_NODES
    )
    if code in _CONFIRMED_BY and is_confirmed and is_whole and not snapshot.unknown_in(Node):
        return _gap_in_related(code, evidence)
    if gap is not None and gap.matches_no_node:  # its known rules may exclude all nodes, too
        return _gap_in_related(code, evidence) if code == "no-matching-node" else gap
    is_tried = not (attempt.prefilter or attempt.held)
    # Only the part on preemption shows whether a sidecar makes the pod larger than a node.
    may_be_larger = (
        pod.spec.init_containers and evidence.agreement.status is AgreementStatus.DIFFERS
    )
    if code in _FITS or (is_tried and (may_be_larger or (recorded and not is_confirmed))):
        gap = gap or Gap.of(lacking(pod, snapshot))
    if gap is None:
        return _gap_in_related(code, evidence)
    # Two pods can share a host port on two addresses, which are not known.
    may_share = code == "host-port-in-use" and re.search("Insufficient|Too many", recorded)
    if evidence.situation not in LACKS_A_NODE or not is_whole or may_share:
        return gap
    obstacle = f"It shows one obstacle: {diagnosis.reason(evidence)}."
    return replace(gap, consequence=f"{gap.consequence} {obstacle}")


def _gap_in_related(code: str, evidence: Evidence) -> Gap | None:
    """Return what the diagnosis needs to know about the pod's claims or workload, and cannot."""
    pod, snapshot = evidence.pod, evidence.snapshot
    if code == "no-matching-volume" and any(
        unknown.CLAIM_REQUEST in snapshot.unknown_of(own) and free_volume(own, snapshot)
        for own in event_subjects([pod], snapshot)
        if isinstance(own, PersistentVolumeClaim)
    ):
        return Gap.of(("what the claim requests",), "pvc,pv,sc")
    if code.startswith("storage-") and snapshot.unknown_in(CSIStorageCapacity):
        return Gap.of(("the nodes of the storage capacities",), "csistoragecapacities")
    if code == "outdated-node-rule" or _may_be_outdated(pod, snapshot):
        return Gap.of(("the revisions of the pod's workload",), "rc,sts,ds,pods")
    return None


def _may_be_outdated(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether the pod's template has other requests, and no revision tells which is newer."""
    owner = template_owner(pod, snapshot)
    if owner is None or unknown.REVISIONS not in snapshot.unknown_of(owner):
        return False
    own = {each.name: each.resources.requests.items() for each in pod.spec.containers}
    written = ((c.name, c.resources.requests.items()) for c in owner.template.spec.containers)
    return any(name in own and not requests <= own[name] for name, requests in written)


def may_offer(edit: Edit, evidence: Evidence) -> bool:
    """Return whether an edit keeps clear of unknown fields, which its patch would overwrite."""
    pod, snapshot = evidence.pod, evidence.snapshot
    if unknown.ALLOCATABLE in snapshot.unknown_in(Node) and edit.code == "add-node":
        return False
    if isinstance(edit, PodEdit):
        before, after, lacks = pod.spec, edit.apply_to_pod(pod).spec, snapshot.unknown_of(pod)
        changed = {
            unknown.AFFINITY: before.affinity is None and after.affinity is not None,
            unknown.TOLERATIONS: before.tolerations != after.tolerations,
            unknown.NODE_SELECTOR: before.node_selector != after.node_selector,
        }
        if any(changed[path] for path in changed.keys() & lacks):
            return False
        return before.priority == after.priority or unknown.OWNERS not in snapshot.unknown_in(Pod)
    if unknown.OWNERS not in snapshot.unknown_in(Pod):
        return True
    after_edit = edit.apply(pod, evidence.cluster)[1].snapshot
    others = (snapshot.get(Pod, key) for key in snapshot.changed_keys(Pod, after_edit))
    return not any(own and unknown.OWNERS in snapshot.unknown_of(own) for own in others)


def with_doubts(fixes: Fixes, evidence: Evidence) -> Fixes:
    """Say of each fix that an unknown field could defeat what it assumes, or that it is not tested."""
    if not (lacks := lacking(evidence.pod, evidence.snapshot)):
        return fixes
    offered = [
        fix
        for fix in fixes.items
        if not fix.replayed or all(may_offer(own, evidence) for own in fix.edits)
    ]
    likely = [fix for fix in offered if fix.replayed and _is_confirmed(fix, evidence)]
    untested = f"No fix is tested against {few_names(lacks)}, which the input lacks."
    if likely:
        untested = f"This fix is not tested against {few_names(lacks)}."

    def with_doubt(fix: Fix) -> Fix:
        is_likely = fix in likely
        fix = replace(fix, steps=tuple(_without_blind_patch(step, evidence) for step in fix.steps))
        if is_likely and _replicas_prove(fix, evidence):
            return fix
        doubt = _ASSUMED if is_likely else untested
        lasting = fix.lasting if likely and not is_likely else (*fix.lasting, doubt)
        return replace(
            fix, replayed=False, complete=False, told=(*fix.sentences, doubt), lasting=lasting
        )

    return replace(fixes, items=tuple(with_doubt(fix) if fix.replayed else fix for fix in offered))


def _is_confirmed(fix: Fix, evidence: Evidence) -> bool:
    """Return whether the message leaves only an affinity to other pods that could defeat the fix.

    The scheduler records the first filter that rejects a node, and that of such rules comes last.
    """
    pod, attempt, snapshot = evidence.pod, evidence.attempt, evidence.snapshot
    if lacking(pod, snapshot) != (AFFINITY,) or unknown.SPREAD in snapshot.unknown_of(pod):
        return False
    has_claims = any(own.persistent_volume_claim or own.ephemeral for own in pod.spec.volumes)
    if (
        has_claims or pod.spec.topology_spread_constraints
    ) and unknown.LABELS in snapshot.unknown_in(Pod):
        return False
    added = [edit for edit in fix.edits if isinstance(edit, AddNode)]
    if fix.evicts or any(own in _UNPROVEN for own in fix.codes) or any(own.labels for own in added):
        return False
    nodes = [own.like for own in added] or fix.nodes
    rejections = (own.first if (own := attempt.traces.get(node)) else None for node in nodes)
    if not nodes or not all(own and own.plugin not in _UP_TO_LABELS for own in rejections):
        return False
    return gives_same_reasons(evidence.agreement.recorded, attempt.message)


def _replicas_prove(fix: Fix, evidence: Evidence) -> bool:
    """Return whether the pods of the same ReplicaSet show that no affinity defeats the fix.

    One on the fix's node meets all rules about other pods, and two on any node do not repel each other.
    """
    pod, owner = evidence.pod, evidence.pod.metadata.controller
    if owner is None or owner.kind != "ReplicaSet" or AddNode.code in fix.codes:
        return False
    replicas = Counter(  # a table of a node's pods has their names, but not their owners
        own.spec.node_name
        for key, own in evidence.snapshot.all(Pod).items()
        if key.rpartition("-")[0] == f"{pod.namespace}/{owner.name}" and own.spec.node_name
    )
    return all(replicas[node] for node in fix.nodes) and max(replicas.values()) > 1


def _without_blind_patch(step: Step, evidence: Evidence) -> Step:
    """Remove a command that patches an unknown field, since it could fail or overwrite it."""
    item = step.target and find_object(step.target, evidence.snapshot)
    paths = [f"{own['path'][1:].replace('/', '.')}." for own in step.patch]
    lacks = evidence.snapshot.unknown_of(item) if item else ()
    is_blind = any(path.startswith(f"{own}.") for path in paths for own in lacks)
    return replace(step, command="") if is_blind else step
