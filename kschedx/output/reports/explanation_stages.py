"""Builds the `Explanation` of why a pod is Pending, in stages.

The input is an `Investigation`: the diagnosis of one pod, and the "evidence" behind it, which is
what kschedx found by replaying the scheduler. `explain` does everything at once.

With thousands of Pending pods, most of that work would be wasted, because a report shows only the
first pod of each group with equal causes. So every pod gets a cheap "outline" from `outline_of`,
and only a pod that may be shown goes on to `with_summary` or `complete_outline`.

Two kinds of pods get no results on nodes: those that were not `replayed`, because the snapshot
lacks the nodes, and those that are `NO_LONGER_TRIED`, because they have a node, are being deleted
or have finished. The `winners` of an attempt are the best nodes, and are empty if no node fits.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.preemption_rows import (
    low_priority_row,
    priority_row,
)
from kschedx.diagnosis.forecasts.priority_claim import outranks_running_pods
from kschedx.diagnosis.rejections.all_nodes import (
    NO_LONGER_TRIED,
    filter_results,
    rejections_of,
)
from kschedx.diagnosis.rejections.blockers import (
    causes_of,
    is_cordon,
    node_results,
    traces_of_all_nodes,
)
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.rejections.funnel_rows import (
    ClosestNode,
    describe_shortfalls,
    funnel_rows,
)
from kschedx.diagnosis.reported.recorded import recorded_message
from kschedx.diagnosis.resources.requests import (
    fragmentations,
    resource_requests,
)
from kschedx.diagnosis.situation import FITS_NO_NODE, Situation
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.cluster.workloads.pod_workload import top_workload

if TYPE_CHECKING:
    from kschedx.diagnosis.investigation import Investigation
from kschedx.output.reports.explanation import (
    Explanation,
    ReportedDiagnosis,
    RoomShortage,
    workload_if_down,
)


def explain_briefly(investigation: Investigation) -> Explanation:
    """Build an explanation that has only enough for its opening sentence.

    This needs no simulation, so a terminal can show that sentence before the rest is known.
    """
    evidence = investigation.evidence
    diagnosis = investigation.diagnosis
    brief_diagnosis = ReportedDiagnosis(
        code=diagnosis.code,
        state=diagnosis.state(evidence),
        reason=investigation.reason,
        shared_reason="",
        rows=(),
        outlook=(),
        facts={},
        down=workload_if_down(investigation),
    )
    return Explanation(
        pods=(PodReference.of(evidence.pod),),
        situation=evidence.situation,
        diagnosis=brief_diagnosis,
        owners=(top_workload(evidence.pod, evidence.snapshot),),
        scheduler=evidence.attempt.scheduler,
        node_count=evidence.attempt.node_count,
        lacks_status=diagnosis.lacks_status(evidence),
        winners=() if evidence.situation in NO_LONGER_TRIED else evidence.attempt.winners,
        placement=evidence.placement if evidence.replayed else None,
    )


def explain(investigation: Investigation, *, with_nodes: bool = False) -> Explanation:
    """Build the full explanation of one pod. `with_nodes` adds the result for each node."""
    return complete_outline(outline_of(investigation), investigation, with_nodes=with_nodes)


def _with_higher_priority(explanation: Explanation, investigation: Investigation) -> Explanation:
    """Add a row on whether a higher priority would let the pod preempt others.

    Finding that priority takes further replays, so only a pod that is explained in full gets it.
    """
    if not investigation.should_suggest_priority:
        return explanation
    evidence = investigation.evidence
    row = priority_row(investigation.helpful_priority, evidence, investigation.displacement)
    if investigation.helpful_priority is None:
        # "No priority helps" needs --details, unless the reader may expect a preemption.
        row = replace(row, is_detail=not investigation.is_preemption_in_question)
        return replace(explanation, priority_rows=(row,))
    if not investigation.has_claim_to_priority:  # the pod has no good reason to outrank others
        row = row.as_detail()
    if row.is_detail and outranks_running_pods(evidence):
        # The pod outranks some pods, so the short answer keeps the row on why it evicts nobody.
        return replace(explanation, priority_rows=(row,))
    return replace(explanation, priority_rows=(row,), implied_row=low_priority_row(evidence))


def outline_of(investigation: Investigation) -> Explanation:
    """Build the outline: the parts of an explanation by which pods with equal causes are grouped.

    The diagnosis of an outline has a code, but no text.
    """
    evidence = investigation.evidence
    diagnosis = investigation.diagnosis
    attempt = evidence.attempt
    pod = evidence.pod
    without_text = ReportedDiagnosis(
        diagnosis.code, state="", reason="", shared_reason="", rows=(), outlook=(), facts={}
    )
    make_outline = partial(
        Explanation,
        pods=(PodReference.of(pod),),
        situation=evidence.situation,
        diagnosis=replace(without_text, shared_cause=investigation.shared_cause),
        owners=(top_workload(pod, evidence.snapshot),),
        scheduler=attempt.scheduler,
        node_count=attempt.node_count,
        lacks_status=diagnosis.lacks_status(evidence),
    )
    if not evidence.replayed:  # the snapshot lacks the nodes
        return make_outline(recorded=recorded_message(pod))
    rejections = rejections_of(evidence)
    if rejections is None:  # no scheduler tries the pod any more, such as one that has a node
        return make_outline(placement=evidence.placement)
    return make_outline(
        lacking_room=_room_lack(evidence) if diagnosis.needs_nodes else None,
        feasible=attempt.feasible,
        sought=attempt.nodes_to_find,
        sought_by=attempt.nodes_to_find_setting,
        rejection=causes_of([rejections.rejection] if rejections.rejection is not None else []),
        blockers=rejections.blockers,
        combinations=rejections.combinations,
        preemption=rejections.preemption,
        scale_up=evidence.scale_up,
    )


def with_summary(
    outline: Explanation, investigation: Investigation, *, with_rows: bool
) -> Explanation:
    """Add to an outline what the short overview of many Pending pods shows.

    `with_rows` includes the rows of the diagnosis.
    """
    # Imported late, so that a command that only simulates starts without loading all diagnoses.
    from kschedx.diagnosis.diagnoses.table import all_remarks

    evidence = investigation.evidence
    diagnosis = ReportedDiagnosis.of(investigation, with_rows=with_rows)
    remarks = all_remarks(evidence) if with_rows or evidence.attempt.unknown_fields else ()
    outline = replace(
        outline, diagnosis=diagnosis, remarks=remarks, recovers=investigation.recovers
    )
    if not evidence.replayed or evidence.situation in NO_LONGER_TRIED:
        return outline
    return replace(
        outline,
        pools=evidence.target_pools.pools,
        winners=evidence.attempt.winners,
        agreement=evidence.agreement,
        waiting_outcome=evidence.waiting_outcome,
    )


def complete_outline(
    outline: Explanation, investigation: Investigation, *, with_nodes: bool = False
) -> Explanation:
    """Turn an outline into a full explanation, with the sentences, the rows and the details.

    `with_nodes` adds the result for each node.
    """
    evidence = investigation.evidence
    diagnosis = investigation.diagnosis
    attempt = evidence.attempt
    cluster = evidence.cluster
    pod = evidence.pod
    situation = evidence.situation
    blockers = outline.blockers
    outline = _with_higher_priority(
        with_summary(outline, investigation, with_rows=True), investigation
    )
    if not evidence.replayed or situation in NO_LONGER_TRIED:
        return outline
    traces = traces_of_all_nodes(*filter_results(evidence))
    node_and_resource = diagnosis.short_resource(evidence)
    # Only a pod that exists in an unchanged cluster is retried by the real scheduler.
    is_real_pod = pod.metadata.uid and not cluster.snapshot.has_what_if_changes
    return replace(
        outline,
        usable=attempt.winners or evidence.funnel.remaining_nodes,
        funnel=funnel_rows(evidence),
        closest=ClosestNode.of(*node_and_resource, evidence)
        if node_and_resource is not None
        else None,
        retry=attempt.retry if situation is Situation.FITS_NOW and is_real_pod else "",
        shortfalls=() if attempt.winners else tuple(describe_shortfalls(blockers, evidence)),
        fragmentation=fragmentations(attempt, cluster) if situation in FITS_NO_NODE else (),
        scheduler_message="" if situation is Situation.SCHEDULER_NOT_SERVED else attempt.message,
        nomination=evidence.nomination,
        not_modelled=attempt.not_modelled,
        otherwise=_explain_if_tried(evidence.if_tried, with_nodes=with_nodes),
        also_blocked=evidence.also_blocked,
        what_if=evidence.what_if,
        requests=resource_requests(attempt.pod),
        nodes=node_results(traces, attempt.scores, attempt.pod, cluster) if with_nodes else (),
    )


def _room_lack(evidence: Evidence) -> RoomShortage | None:
    """Describe where the pod lacks room; None if capacity is not among its main causes."""
    rejection_groups = evidence.remaining_groups  # the groups of nodes that the diagnosis is about
    if not any(group.stage is FunnelStage.CAPACITY for group in rejection_groups):
        return None
    return RoomShortage(
        nodes=evidence.funnel.unavailable.union(evidence.funnel.remaining_nodes),
        preempts=evidence.situation is Situation.PREEMPTION_WILL_HELP,
        gets_new_node=evidence.gets_new_node,
        has_cordon=any(is_cordon(group.cause) for group in rejection_groups),
    )


def _explain_if_tried(evidence: Evidence | None, *, with_nodes: bool) -> Explanation | None:
    """Explain the result that a skipped pod, such as a gated one, would get if it were tried.

    `evidence` is the result of that try. It is None for all other pods, and so is the explanation.
    """
    from kschedx.diagnosis.investigation import investigate

    if evidence is None:
        return None
    explanation = explain(investigate(evidence), with_nodes=with_nodes)
    diagnosis = replace(explanation.diagnosis, state="if it were tried")
    return replace(explanation, diagnosis=diagnosis, agreement=None, retry="")
