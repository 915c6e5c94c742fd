"""Finds the context for an answer of `kschedx why`, once its pods are explained.

That is: notes on what the input lacks, problems that nearby objects report, and the number of pods
with the same problem. A report has one `Explanation` for each group of pods, and the *featured* one
is shown in full. A *replay* is kschedx's own computation of what the scheduler decides, and a `Row`
is one labelled line of the answer.
"""

from collections.abc import Container, Iterator, Sequence
from contextlib import suppress
from typing import Final

from kschedx.advice.fixes import Fixes
from kschedx.answers.pending.grouping import group_pods
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why_parts import OneObject, Siblings, WhyParts, why_report
from kschedx.answers.question.resource_pods import ResourcePods
from kschedx.answers.question.targets import find_object_by_name, kind_named_in_target
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import inflect, noun_and_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.all_nodes import NO_LONGER_TRIED
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.diagnosis.situation import FITS_NO_NODE
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.model.cluster.status.surroundings import Surroundings
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.pod_workload import BARE_POD, top_workload
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.output.reports.why import AlsoReported, WhyReport
from kschedx.rows.row import Label, Row
lazy from kschedx.answers.capacity.one_node import node_usage_rows
lazy from kschedx.answers.manifests.waiting_fault import outlook_of

_UNKNOWN_RULES_NOTE: Final = (
    "a field that the input lacks, such as an affinity or a sidecar, may change the replay"
)

_TEMPLATE_FAULT_CODES: Final = ("image-not-pulled", "missing-configuration", "memory-limit-too-low")
"""The codes of the diagnoses that every pod of the same template gets, once it has a node."""


def all_notes(parts: WhyParts, replays: AllReplays) -> tuple[Row, ...]:
    """Return the notes of the answer's parts, and then those on what the input lacks."""
    snapshot = replays.snapshot
    notes = [*parts.notes]
    notes += _describe_asked_node(parts, replays)
    notes += _note_unknown_fields(parts.explanations, snapshot)
    notes += _note_unread_claims(parts.featured_explanation, snapshot)
    notes += (Row(Label.UNSURE, warning) for warning in snapshot.warnings)
    if any(explanation.was_replayed for explanation in parts.explanations):
        notes += replays.setup.version_rows
    return tuple(notes)


def _describe_asked_node(parts: WhyParts, replays: AllReplays) -> Iterator[Row]:
    """Yield the bars of the node that the question names; nothing if it names no node."""
    asked = parts.target.workload if isinstance(parts.target, OneObject) else None
    if asked is not None and asked.kind == Node.kind_name:
        yield from node_usage_rows(asked.name, replays.any_cluster)


def _note_unknown_fields(explanations: Sequence[Explanation], snapshot: Snapshot) -> Iterator[Row]:
    """Yield a note if the scheduler was replayed although the input lacks fields of pods."""
    # A `placement` means that the pod has a node already.
    replayed = [
        explanation
        for explanation in explanations
        if explanation.was_replayed and explanation.placement is None
    ]
    if replayed and snapshot.coverage.unknown_fields_in(Pod):
        # If the real scheduler's messages agree with the replay, only --details shows the note.
        is_confirmed = all(
            set(explanation.agreements) == {AgreementStatus.AGREES} for explanation in replayed
        )
        yield Row(Label.UNSURE, _UNKNOWN_RULES_NOTE, is_detail=is_confirmed)


def _note_unread_claims(featured: Explanation | None, snapshot: Snapshot) -> Iterator[Row]:
    """Yield a note if the pod fits no node, and the input lacks some of its volume claims.

    The answer then considers all nodes, although a volume may allow only some of them.
    """
    if (
        featured is None
        or featured.situation not in FITS_NO_NODE
        or featured.diagnosis.code == "kinds-not-read"
    ):
        return
    pod = snapshot.all(Pod)[featured.pod.key]
    names = filter(None, (claim_name(pod, volume) for volume in pod.spec.volumes))
    missing = [
        name for name in names if not snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
    ]
    if missing and not snapshot.was_read(PersistentVolumeClaim, pod.namespace):
        claims = f"{noun_and_names('claim', missing)} {inflect(len(missing), 'was', 'were')}"
        yield Row(Label.UNSURE, f"its {claims} not read, and a volume may allow only some nodes")


def nearby_reports(
    target: Object | ResourcePods,
    explanations: Sequence[Explanation],
    workload: ExplainedWorkload | None,
    replays: AllReplays,
) -> AlsoReported:
    """Return the problems that objects near the target report, such as the pod's node.

    `explanations` and `workload` are what the answer says about the target already.
    """
    snapshot = replays.snapshot
    featured = next(iter(explanations), None)
    subjects = [target.resource_object(snapshot) if isinstance(target, ResourcePods) else target]
    nodes: set[str] = set()
    if featured:
        featured_pod = snapshot.all(Pod)[featured.pod.key]
        subjects.insert(0, featured_pod)
        node_name = featured_pod.spec.node_name
        nodes = {node_name} if node_name else set(featured.usable_nodes)

    # Collect what the answer already says, so that it is not repeated. `statements` are quotes from
    # events and fields, and `leads` name other workloads that may be at fault.
    diagnoses = [part.diagnosis for part in (featured, workload) if part is not None]
    codes = {diagnosis.code for diagnosis in diagnoses}
    quoted = {statement.source for diagnosis in diagnoses for statement in diagnosis.statements}
    if workload is not None and workload.recovers:
        codes.add("quota-exceeded")  # The Warnings on a quota that frees up would only alarm.
    if featured and featured.scale_up:
        quoted.update(featured.scale_up.covered_events)
    shown_leads = [lead for diagnosis in diagnoses for lead in diagnosis.leads if lead.rows]
    named_workloads = {link.subject_key for lead in shown_leads for link in lead.chain}

    pods = [snapshot.all(Pod)[pod.key] for group in explanations for pod in group.pods]
    surroundings = Surroundings(
        replays.any_cluster, subjects, nodes, quoted, codes, named_workloads, pods
    )
    # If a fix is proven or nothing is wrong, reports of other objects would only distract.
    has_problem = (workload is not None and workload.is_fault) or any(
        explanation.shows_problem for explanation in explanations
    )
    main = featured or workload
    is_solved = main is not None and _is_solved(main.fixes)
    present, earlier = surroundings.reports(only_own=is_solved or not has_problem)
    return AlsoReported(present, earlier)


def _is_solved(fixes: Fixes | None) -> bool:
    """Return whether a simulation has shown that the first fix helps all pods."""
    if not fixes or not fixes.items:
        return False
    return fixes.items[0].is_simulated and fixes.items[0].solves_problem


def count_siblings(pod: Pod, evidence: Evidence, replays: AllReplays) -> Siblings:
    """Count the Pending pods of the pod's workload that are scheduled like it."""
    snapshot = replays.snapshot
    replay = replays.for_pod(pod)
    waiting = replay.cluster.waiting
    owner = top_workload(pod, snapshot)
    fits_a_node = evidence.situation not in NO_LONGER_TRIED and evidence.attempt.best_nodes
    if owner.kind == BARE_POD or pod.key not in waiting or fits_a_node:
        return Siblings()
    pending_keys = []
    for other in snapshot.in_namespace(Pod, pod.namespace).values():
        if other.pending and top_workload(other, snapshot) == owner:
            pending_keys.append(other.key)
    # The scheduler treats pods with the same equivalence key alike.
    equivalence_key = replay.scheduler.equivalence_key
    pod_equivalence_key = equivalence_key(waiting[pod.key])
    alike_count = sum(
        key in waiting and equivalence_key(waiting[key]) == pod_equivalence_key
        for key in pending_keys
    )
    # The owner can be a pod, as for Spark's executors. A pod without a uid comes from a manifest,
    # and is not Pending yet. In neither case does the pod stand for a workload.
    has_workload = owner.kind != Pod.kind_name and bool(pod.metadata.uid)
    stands_for_all = (
        has_workload and alike_count == len(pending_keys) and not snapshot.coverage.lacks_pods
    )
    return Siblings(alike_count, are_all_pending_pods=stands_for_all)


def sort_template_faults_first(
    explanations: Sequence[Explanation], pods: Sequence[Pod], outdated: Container[str]
) -> tuple[Explanation, ...]:
    """Move the explanations to the front that show a fault in the pod template, like a bad image.

    Finding a node for the other pods would not help, because they would not start either. The
    template is not at fault if another of the `pods` has the same revision and is Ready. A fault of
    the `outdated` pods comes last instead, because their template has been replaced already.
    """
    working_revisions = {_revision_of(pod) for pod in pods if pod.ready}
    suspect_keys = {pod.key for pod in pods if _revision_of(pod) not in working_revisions}

    def order(explanation: Explanation) -> tuple[bool, bool]:
        key = explanation.pod.key
        is_fault = explanation.diagnosis.code in _TEMPLATE_FAULT_CODES
        return is_fault and key in outdated, not (is_fault and key in suspect_keys)

    return tuple(sorted(explanations, key=order))


def _revision_of(pod: Pod) -> tuple[str, str]:
    """Return what identifies the pod's template: its controller's name and its revision label."""
    owner = pod.metadata.controller
    return owner.name if owner else "", pod.labels.get(REVISION_LABEL, "")


def audited_object(
    snapshot: Snapshot, target: str | None, namespace: str | None
) -> ObjectName | None:
    """Return the CronJob or HPA that a target names. Their faults show only from time to time."""
    kind = kind_named_in_target(snapshot, target, namespace) if target else None
    if target is None or kind is None or kind.type not in (CronJob, HorizontalPodAutoscaler):
        return None
    *path, name = target.split("/")[1:] or [""]
    with suppress(KschedxError):  # The error is raised again when the answer is built.
        item = find_object_by_name(snapshot, kind, name, path[0] if path else namespace)
        return ObjectName.of(item)
    return None


def report_on_lone_autoscaler(
    audited: ObjectName | None, replays: AllReplays, *, with_fixes: bool
) -> WhyReport | None:
    """Return what `check --all` says about an HPA whose workload does not exist.

    Return None for any other object, and if the workload may only be missing from the input.
    """
    if audited is None or not _lacks_scaled_workload(audited, replays.snapshot):
        return None
    parts = WhyParts(group_pods(replays, []), OneObject(str(audited)))
    parts = with_waiting_fault(parts, audited, replays, with_fixes=with_fixes)
    if not (isinstance(parts.target, OneObject) and parts.target.waiting_fault):
        return None
    return why_report(parts, (), all_notes(parts, replays), replays.setup.what_if_effects)


def _lacks_scaled_workload(name: ObjectName, snapshot: Snapshot) -> bool:
    """Return whether `name` is an HPA whose workload is of a known kind, and not in the input."""
    if name.kind != HorizontalPodAutoscaler.kind_name:
        return False
    target = snapshot.all(HorizontalPodAutoscaler)[name.key].spec.scale_target_ref
    kind = WORKLOADS_BY_NAME.get(target.kind)
    return kind is not None and snapshot.get(kind, f"{name.namespace}/{target.name}") is None


def with_waiting_fault(
    parts: WhyParts, audited: ObjectName | None, replays: AllReplays, *, with_fixes: bool
) -> WhyParts:
    """Add what `check --all` says about the object `audited`, if nothing is wrong with it now."""
    has_fault = parts.explanations or parts.has_faulty_workload or parts.kueue.admissions
    if audited is None or has_fault or not isinstance(parts.target, OneObject):
        return parts
    outlook = outlook_of(audited, replays.snapshot, replays.setup, with_fixes=with_fixes)
    target = replace(parts.target, waiting_fault=outlook.fault, waiting_doubts=outlook.doubts)
    return replace(parts, target=target)
