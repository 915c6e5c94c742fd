"""Puts into words why a pod is Pending: its verdict, its summary or its full `Explanation`.

The input is an `Investigation`: the diagnosis of one pod, and the "evidence" behind it, which is
what kschedx found by replaying the scheduler. The `best_nodes` of an attempt are the best nodes,
and are empty if no node fits.
"""

from collections.abc import Callable
from functools import partial

from kschedx.answers.pending.explanation_parts import DescribedPod, GroupMembers
from kschedx.answers.pending.outline import Outline, outline_of
from kschedx.base.record import replace
from kschedx.diagnosis.diagnoses.table import all_remarks
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import old_pods_outlook
from kschedx.diagnosis.forecasts.preemption_rows import low_priority_row, priority_row
from kschedx.diagnosis.forecasts.priority_claim import outranks_running_pods
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.diagnosis.outage import down_workload
from kschedx.diagnosis.rejections.all_nodes import NO_LONGER_TRIED, filter_results
from kschedx.diagnosis.rejections.blockers import traces_of_all_nodes
from kschedx.diagnosis.reported.agreement import Agreement
from kschedx.diagnosis.resources.requests import resource_requests
from kschedx.diagnosis.situation import FITS_NO_NODE, Situation
from kschedx.model.cluster.wording.references import ObjectName, PodReference
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.output.reports.also_blocked import also_blocked
from kschedx.output.reports.explanation import Explanation, ExplanationSummary, ReportedDiagnosis
from kschedx.output.reports.funnel import funnel_rows
from kschedx.output.reports.node_results import node_results
from kschedx.output.reports.pod_verdict import PodVerdict
from kschedx.output.reports.scarce_room import ClosestNode, describe_shortfalls, fragmentations
from kschedx.rows.row import Row


def verdict_of(investigation: Investigation, workload_pod_count: int) -> PodVerdict:
    """Return the opening sentences of the answer about a pod, without any simulation."""
    evidence = investigation.evidence
    diagnosis = investigation.diagnosis
    placement = evidence.placement if evidence.was_replayed else None
    return PodVerdict(
        pod=PodReference.of(evidence.pod),
        workload=top_workload(evidence.pod, evidence.snapshot),
        situation=evidence.situation,
        code=diagnosis.code,
        state=diagnosis.state(evidence),
        reason=investigation.reason,
        down_workload=_workload_if_down(investigation),
        lacks_status=diagnosis.lacks_status(evidence),
        is_stuck_on_node=placement is not None and placement.stuck,
        workload_pod_count=workload_pod_count,
    )


def summarize(investigation: Investigation, outline: Outline) -> DescribedPod:
    """Return what the short overview of many Pending pods shows about one of them."""
    evidence = investigation.evidence
    diagnosis = reported_diagnosis(investigation, with_rows=False)
    remarks = all_remarks(evidence) if evidence.attempt.unknown_fields else ()
    basics = _with_basics(ExplanationSummary, investigation, outline)
    build = partial(basics, diagnosis=diagnosis, remarks=remarks)
    agreement = evidence.message_agreement if _is_tried(evidence) else None
    return DescribedPod(build, _alone(evidence, agreement), outline.scale_up)


def describe(
    investigation: Investigation,
    outline: Outline | None = None,
    *,
    with_nodes: bool = False,
    is_hypothetical: bool = False,
) -> DescribedPod:
    """Return what the full explanation says about one pod, apart from its group and its fixes.

    `outline` saves time if it is known already. `with_nodes` adds the result for each node.
    `is_hypothetical` says that the real scheduler skips the pod, such as a gated one.
    """
    outline = outline or outline_of(investigation)
    evidence = investigation.evidence
    diagnosis = reported_diagnosis(
        investigation, state="if it were tried" if is_hypothetical else ""
    )
    remarks = all_remarks(evidence)
    build = _with_basics(Explanation, investigation, outline)
    priority_rows, implied_row = _priority_rows(investigation)
    build = partial(
        build,
        diagnosis=diagnosis,
        remarks=remarks,
        priority_rows=priority_rows,
        implied_row=implied_row,
    )
    if not _is_tried(evidence):
        return DescribedPod(build, _alone(evidence), outline.scale_up)

    attempt = evidence.attempt
    cluster = evidence.cluster
    situation = evidence.situation
    traces = traces_of_all_nodes(*filter_results(evidence))
    node_and_resource = investigation.diagnosis.short_resource(evidence)
    # Only a pod that exists in an unchanged cluster is retried by the real scheduler.
    is_real_pod = evidence.pod.metadata.uid and not cluster.snapshot.has_what_if_changes
    is_retried = situation is Situation.FITS_NOW and is_real_pod and not is_hypothetical
    alone = _alone(evidence, None if is_hypothetical else evidence.message_agreement)
    build = partial(
        build,
        usable_nodes=attempt.best_nodes or evidence.funnel.remaining_nodes,
        funnel=funnel_rows(evidence),
        closest=ClosestNode.of(*node_and_resource, evidence) if node_and_resource else None,
        retry=attempt.retry if is_retried else "",
        shortfalls=()
        if attempt.best_nodes
        else tuple(describe_shortfalls(outline.blockers, evidence)),
        fragmentation=fragmentations(attempt, cluster) if situation in FITS_NO_NODE else (),
        scheduler_message="" if situation is Situation.SCHEDULER_NOT_SERVED else attempt.message,
        nomination=evidence.nomination,
        not_modelled=attempt.not_modelled,
        otherwise=_explain_if_tried(evidence, with_nodes=with_nodes),
        also_blocked=also_blocked(evidence, with_nodes=with_nodes),
        requests=resource_requests(attempt.pod),
        nodes=node_results(traces, attempt.scores, attempt.pod, cluster) if with_nodes else (),
    )
    return DescribedPod(build, alone, outline.scale_up, evidence.what_if)


def _alone(evidence: Evidence, agreement: Agreement | None = None) -> GroupMembers:
    pod = evidence.pod
    return GroupMembers((PodReference.of(pod),), (top_workload(pod, evidence.snapshot),), agreement)


def _with_basics(
    kind: type[Explanation], investigation: Investigation, outline: Outline
) -> Callable[..., Explanation]:
    """Return the constructor of `kind`, with the arguments that every explanation has."""
    evidence = investigation.evidence
    is_tried = _is_tried(evidence)
    return partial(
        kind,
        scheduler=evidence.attempt.scheduler,
        node_count=evidence.attempt.node_count,
        lacks_status=investigation.diagnosis.lacks_status(evidence),
        situation=outline.situation,
        recorded=outline.recorded,
        placement=outline.placement,
        room_shortage=outline.room_shortage,
        feasible=outline.feasible_nodes,
        sought=outline.feasible_node_limit,
        sought_by=outline.node_limit_setting,
        rejection=outline.rejection,
        blockers=outline.blockers,
        combinations=outline.combinations,
        preemption=outline.preemption,
        recovers=investigation.recovers_by_itself,
        pools=evidence.target_pools.pools if is_tried else (),
        winners=evidence.attempt.best_nodes if is_tried else (),
        waiting_outcome=evidence.waiting_outcome if is_tried else None,
    )


def _is_tried(evidence: Evidence) -> bool:
    """Return whether there are results on nodes for the pod.

    There are none if the snapshot lacks the nodes, or if the pod has a node, is being deleted or
    has finished.
    """
    return evidence.was_replayed and evidence.situation not in NO_LONGER_TRIED


def _priority_rows(investigation: Investigation) -> tuple[tuple[Row, ...], Row | None]:
    """Return the rows on whether a higher priority lets the pod preempt, and a row that they imply.

    Finding that priority takes further replays, so only a pod that is explained in full gets it.
    """
    if not investigation.should_suggest_priority:
        return (), None
    evidence = investigation.evidence
    row = priority_row(investigation.helpful_priority, evidence, investigation.displacement)
    if investigation.helpful_priority is None:
        # "No priority helps" needs --details, unless the reader may expect a preemption.
        return (replace(row, is_detail=not investigation.is_preemption_in_question),), None
    if not investigation.has_claim_to_priority:  # the pod has no good reason to outrank others
        row = row.as_detail()
    if row.is_detail and outranks_running_pods(evidence):
        # The pod outranks some pods, so the short answer keeps the row on why it evicts nobody.
        return (row,), None
    return (row,), low_priority_row(evidence)


def _explain_if_tried(evidence: Evidence, *, with_nodes: bool) -> Explanation | None:
    """Explain what a skipped pod, such as a gated one, would get if it were tried; else None."""
    if evidence.evidence_if_tried is None:
        return None
    pod = describe(
        investigate(evidence.evidence_if_tried), with_nodes=with_nodes, is_hypothetical=True
    )
    return pod.explanation(pod.alone)


def reported_diagnosis(
    investigation: Investigation, *, with_rows: bool = True, state: str = ""
) -> ReportedDiagnosis:
    """Build the report of a diagnosis, with its leads and all of its sentences.

    `state` is a phrase to use in place of the one for the pod's real state.
    """
    diagnosis = investigation.diagnosis
    evidence = investigation.evidence
    outlook = investigation.outlook
    down = _workload_if_down(investigation)
    if outlook and down:
        outlook = outlook.during_outage()
    outlook_texts = [outlook.text] if outlook else []
    return ReportedDiagnosis(
        code=diagnosis.code,
        state=state or diagnosis.state(evidence),
        reason=investigation.reason,
        shared_reason=investigation.shared_reason,
        rows=investigation.rows if with_rows else (),
        outlook=(*outlook_texts, *old_pods_outlook(evidence)),
        facts={name: getattr(diagnosis, name) for name in diagnosis.__struct_fields__},
        leads=tuple(lead.without_facts() for lead in investigation.leads),
        obstacles=tuple(each.for_report for each in investigation.obstacles),
        clauses=investigation.headline_clauses,
        shared_cause_key=investigation.shared_cause_key,
        culprit_changes=investigation.culprit.changes if investigation.culprit else (),
        down_workload=down,
    )


def _workload_if_down(investigation: Investigation) -> ObjectName | None:
    """Return the pod's workload if it is known to have no Ready pod; otherwise None."""
    evidence = investigation.evidence
    if investigation.diagnosis.lacks_status(evidence):
        return None  # a pod without a status in the input may well be running
    return down_workload(evidence)
