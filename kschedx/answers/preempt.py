"""The answer of `kschedx preempt`: whether evicting other pods makes room for a pod.

The answer rests on two things. A "dry run" of the scheduler's preemption for one pod shows which
node and victims it would choose. A simulation over time shows what happens to all waiting pods of
the workload, and to their victims; its result is the "outcome". If the pod's priority is too low,
higher ones are tried, and the lowest that helps is offered as a fix.

`assumed` is the edit that gives the pod the class of --priority-class, or None without that option.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.advice.edits.edit import Wording
from kschedx.advice.edits.priority import RaisePriority, priority_edit
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import advise
from kschedx.advice.problem import Problem
from kschedx.advice.searches.pod import PodSearch
from kschedx.advice.trials.culprit import workloads_left_short
from kschedx.answers.limited import with_work_limit
from kschedx.answers.preempt_rows import with_preempt_rows
from kschedx.answers.priority_trials import PriorityTrials
from kschedx.answers.recorded_victims import report_without_pending_pod
from kschedx.answers.replay import AllReplays
from kschedx.answers.setup import Setup
from kschedx.answers.targets import find_pod_named, find_workload_without_pending_pod
from kschedx.answers.why import WhyQuestion, kueue_admissions_of, why
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.higher_priority import Priority
from kschedx.diagnosis.explain.investigation import Investigation, investigate
from kschedx.diagnosis.explain.replay import nomination_of
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.cluster.accounting import resize_may_evict
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.references import PodReference
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation_stages import explain
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.preempt_dry_run import dry_run_report
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.scheduler import Ability

_MAX_CLASSES_IN_HINT: Final = 20


class PreemptQuestion(Record):
    """The pod that the user asks about, and the options."""

    target: str
    namespace: str | None = None
    priority_class: str = ""
    """The PriorityClass to assume for the pod; empty for its own."""
    with_fixes: bool = True
    on_settled: OnSettled[PreemptReport] = ignore_unfinished
    """A callback that gets the report before the search for fixes, to show it early."""


@with_work_limit
def preempt(snapshot: Snapshot, question: PreemptQuestion, setup: Setup) -> PreemptReport:
    """Replay preemption for one pod, and simulate it for the pod's workload.

    A pod that is already on a node is treated as if it were not scheduled yet. For a workload
    without a Pending pod, the report lists the victims that events have recorded. Raises
    KschedxError unless exactly one pod or workload matches the target, and the PriorityClass
    exists.
    """
    if not question.priority_class and (
        kueue_report := _preempt_in_kueue(snapshot, question, setup)
    ):
        return kueue_report
    if workload := find_workload_without_pending_pod(snapshot, question.target, question.namespace):
        return report_without_pending_pod(workload, snapshot, setup)
    pod = find_pod_named(snapshot, question.target, question.namespace)
    setup.scheduler_for(pod).require(Ability.PREEMPT)
    if setup.read_metrics is not None:
        from kschedx.answers.live_use import with_metrics_near

        snapshot, setup = with_metrics_near([pod], snapshot, setup)

    # Try the pod with its own priority, or with the one of --priority-class.
    trials = PriorityTrials(pod, AllReplays(snapshot, setup).of(pod), setup)
    assumed = _edit_for_class(question.priority_class, pod, snapshot)
    attempt = trials.attempt(assumed)
    report = _report_at_priority(assumed, attempt, trials)
    report, offered_priority = _with_priority_to_offer(report, assumed, attempt, trials)

    # Add what `why` says about the pod. An attempt has `winners` if the pod fits without evictions.
    fits_already = attempt.winners and assumed is None and not report.helps_only_some
    with_fixes = question.with_fixes and not (pod.spec.node_name or fits_already)
    investigation = _investigate(attempt, trials, with_fixes=with_fixes)
    explanation = explain(investigation)
    if not attempt.winners:
        report = replace(
            report, diagnosis=explanation.diagnosis.reason, changes=explanation.changes
        )
    if not (assumed or attempt.winners or report.on_node):
        report = replace(report, outlook=explanation.diagnosis.outlook)
    if (outcome := report.outcome_of_evictions) is not None:
        problem = Problem(cluster=trials.cluster, culprit=investigation.culprit)
        report = replace(report, left_short=tuple(workloads_left_short(outcome.effects, problem)))
    report = with_preempt_rows(report, explanation, Wording(trials.cluster, pod.namespace, pod))
    report = replace(report, rows=in_label_order((*report.rows, *setup.doubt_rows(snapshot))))
    if not with_fixes or (assumed is None and investigation.recovers):
        return report

    # The verdict names a higher priority only if the search accepts it as a fix, so a report with
    # one cannot be shown early.
    if report.higher_priority is None:
        question.on_settled(report, Settled.VERDICT if report.priority_rows else Settled.OUTLOOK)
    priority_fix = None
    if offered_priority and offered_priority.class_name != pod.spec.priority_class_name:
        priority_fix = _priority_fix(offered_priority, report, trials)
    search = PodSearch(
        investigation,
        trials.replay.scheduler,
        priority_fix=priority_fix,
        names_victims=report.is_class_assumed,
    )
    fixes = advise(search)
    # `replays` counts the edits that were tried. An empty `Fixes()` stands for "nothing was tried".
    has_answer = fixes.items or fixes.replays or search.is_searched
    return replace(report, fixes=fixes if has_answer else Fixes())


def _edit_for_class(name: str, pod: Pod, snapshot: Snapshot) -> RaisePriority | None:
    """Return the edit that gives the pod the named PriorityClass; None if `name` is empty.

    Raises KschedxError if there is no such class.
    """
    classes = snapshot.all(PriorityClass)
    if name and name not in classes:
        known = join_names(sorted(classes)[:_MAX_CLASSES_IN_HINT])
        hint = f"PriorityClasses: {known}" if classes else ""
        raise KschedxError("no-such-object", f"no PriorityClass {name}", hint=hint)
    return priority_edit(Priority(classes[name].value, name), pod) if name else None


def _report_at_priority(
    assumed: RaisePriority | None, attempt: Attempt, trials: PriorityTrials
) -> PreemptReport:
    """Return the report at the pod's own priority or at `assumed`, without rows and fixes."""
    pod = trials.pod
    replay = trials.replay
    simulator = trials.outcomes
    evidence = Evidence(attempt, trials.cluster)
    edits = (assumed,) if assumed and assumed.class_name != pod.spec.priority_class_name else ()
    # An in-place resize that waits for room may evict pods too, which the dry run does not cover.
    resize = ("its deferred resize",) if resize_may_evict(pod, trials.setup.server) else ()
    workload = top_workload(pod, replay.snapshot)
    is_about_pod_alone = pod.spec.node_name or workload.kind == Pod.kind_name
    report = dry_run_report(
        attempt,
        version_assumed=trials.setup.version_assumed,
        not_modelled=replay.scheduler.not_modelled(attempt.pod),
        evicted=tuple(trials.victims(attempt)),
        budgets_read=replay.snapshot.read(PodDisruptionBudget),
    )
    # The node that the real scheduler has nominated says nothing about another priority.
    nomination = None if assumed else nomination_of(attempt.pod, replay.cluster, replay.scheduler)
    return replace(
        report,
        workload=None if is_about_pod_alone else workload,
        on_node=pod.spec.node_name,
        priority_class=attempt.pod.pod.spec.priority_class_name,
        is_class_assumed=assumed is not None,
        nomination=nomination,
        outcome=simulator.simulate(edits, pod) if simulator else None,
        undecided_by=(*report.undecided_by, *resize),
        usable=evidence.funnel.remaining_nodes,
        too_small=_resources_too_small(evidence, report.nothing_to_evict),
        place=evidence.target_pools.describe_nodes(evidence.funnel.remaining_nodes),
    )


def _resources_too_small(evidence: Evidence, nothing_to_evict: Sequence[str]) -> tuple[str, ...]:
    """Return the resources that every node with possible victims would lack even if it were empty.

    This explains why preemption fails although there are pods of a lower priority: they are all on
    small nodes. The result is empty if no node has such pods, or if no node is large enough anyway.
    """
    usable = set(evidence.funnel.remaining_nodes)
    priority = evidence.pod.priority
    lacking_by_node: dict[str, set[str]] = {name: set() for name in usable}
    for name, cause in evidence.causes.on_nodes(InsufficientResource):
        if name in usable and cause.requested > cause.allocatable:
            lacking_by_node[name].add(cause.resource)
    lacking_on_victim_nodes = []
    for name in usable.difference(nothing_to_evict):
        if any(other.pod.priority < priority for other in evidence.cluster.nodes[name].pods):
            lacking_on_victim_nodes.append(lacking_by_node[name])
    if not lacking_on_victim_nodes or all(lacking_by_node.values()):
        return ()
    return tuple(sorted(set.intersection(*lacking_on_victim_nodes)))


def _with_priority_to_offer(
    report: PreemptReport, assumed: RaisePriority | None, attempt: Attempt, trials: PriorityTrials
) -> tuple[PreemptReport, RaisePriority | None]:
    """Try higher priorities if they may help.

    Return the report with what they achieve, and the priority to offer as a fix, or None.
    """
    if not report.may_need_priority:
        if assumed is None and report.helps_only_some:
            # This pod gets a node, but other pods of its workload do not.
            return report, trials.lowest_for_whole_workload(
                trials.priorities_above(attempt, report.usable)
            )
        return report, assumed if report.nominated else None
    higher = trials.priorities_above(attempt, report.usable)
    if (lowest := trials.lowest_that_preempts(higher)) is not None:
        edit, result = lowest
        return replace(report, higher_priority=result), edit
    highest_attempt = trials.attempt(higher[-1]) if higher else attempt
    report = replace(
        report,
        no_priority_helps=True,
        needs_system_class=trials.preempts_as_system_pod(),
        partner=trials.lost_partner(highest_attempt),
    )
    return report, None


def _investigate(attempt: Attempt, trials: PriorityTrials, *, with_fixes: bool) -> Investigation:
    """Return what `why` finds about the pod. A pod with a node is explained as if it were new."""
    if trials.pod.spec.node_name:
        return investigate(Evidence(attempt, trials.cluster))
    return investigate(trials.replay.evidence(trials.pod, with_remedies=with_fixes))


def _priority_fix(edit: RaisePriority, report: PreemptReport, trials: PriorityTrials) -> Fix:
    """Return the candidate fix that raises the priority, with its simulated outcome or victims."""
    fix = Fix((edit,))
    higher = report.higher_priority
    if higher is not None or report.is_class_assumed:
        # The report already has the results for this priority.
        fix = fix.with_trial(nodes=(higher.node,) if higher else report.nominated[:1])
        outcome = report.outcome_of_evictions
    else:
        outcome = trials.outcome(edit)
    if outcome is not None:
        return fix.with_outcome(outcome)
    return fix.with_price(victims=tuple(victim.pod.key for victim in report.victims))


def _preempt_in_kueue(
    snapshot: Snapshot, question: PreemptQuestion, setup: Setup
) -> PreemptReport | None:
    """Return the report on whom Kueue evicts for the target; None unless that waits for Kueue."""
    if kueue_admissions_of(AllReplays(snapshot, setup)) is None:
        return None
    why_question = WhyQuestion(question.target, question.namespace, with_fixes=question.with_fixes)
    report = why(snapshot, why_question, setup)
    admission = report.admission
    if admission is None or (admission.has_quota and report.featured_explanation is not None):
        return None  # Kueue has no part in it, or has given its quota, and a pod waits for a node.
    _, namespace, name = admission.target.split("/")
    # A gated pod has an explanation of its own. A suspended Job has no pods, and so has none.
    explanation = report.explanations[0] if report.explanations else None
    return PreemptReport(
        scheduler=report.scheduler,
        version_assumed=report.version_assumed,
        pod=explanation.pod if explanation is not None else PodReference(namespace, name),
        node_count=len(snapshot.all(Node)),
        held=tuple(explanation.rejection) if explanation is not None else (),
        diagnosis=admission.diagnosis.reason,
        admission=admission,
        rows=tuple(map(_reveal_preemption_row, admission.diagnosis.rows)),
        outlook=admission.diagnosis.outlook,
        fixes=admission.fixes,
    )


def _reveal_preemption_row(row: Row) -> Row:
    """Return a row of `why`. If it is about preemption, it is shown even without --details."""
    return replace(row, is_detail=False) if row.label is Label.PREEMPTION else row
