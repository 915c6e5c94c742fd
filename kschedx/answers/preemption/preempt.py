"""The answer of `kschedx preempt`: whether evicting other pods makes room for a pod.

The answer rests on two things. A "dry run" of the scheduler's preemption for one pod shows which
node and victims it would choose. A simulation over time shows what happens to all waiting pods of
the workload, and to their victims; its result is the "outcome". If the pod's priority is too low,
higher ones are tried, and the lowest that helps is offered as a fix.

`assumed` is the edit that gives the pod the priority of --priority-class or --priority, or None.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.priority import RaisePriority, priority_edit
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import advise
from kschedx.advice.problem import Problem
from kschedx.advice.searches.pod import PodSearch
from kschedx.advice.trials.culprit import workloads_left_short
from kschedx.answers.pending.explaining import explain
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why import WhyQuestion, kueue_admissions_of, why
from kschedx.answers.preemption.preempt_rows import (
    with_preempt_rows,
    with_rows_of_priority_fix,
    with_victims,
)
from kschedx.answers.preemption.priority_trials import PriorityTrials
from kschedx.answers.preemption.recorded_victims import report_without_pending_pod
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.setup import Setup
from kschedx.answers.question.targets import find_pod_named, find_workload_without_pending_pod
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import join_all, join_few_names
from kschedx.diagnosis.diagnoses.scheduler.fits import may_lack_blocking_pods
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    Priority,
    priority_of_value,
)
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.diagnosis.replay import nomination_of
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.scheduling.accounting import resize_may_evict
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.preempt_dry_run import dry_run_report
from kschedx.output.reports.settled import OnSettled, Settled, ignore_unfinished
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.scheduler import Ability
from kschedx.rows.row import Label, Row, in_label_order

_MAX_CLASSES_IN_HINT: Final = 20
_MIN_PRIORITY: Final = -(2**31)


class PreemptQuestion(Record):
    """The pod that the user asks about, and the options."""

    target: str
    """A pod or workload; empty for the Pending pod that the scheduler tries first."""
    namespace: str | None = None
    priority_class: str = ""
    """The PriorityClass to assume for the pod; empty for its own."""
    with_fixes: bool = True
    on_settled: OnSettled[PreemptReport] = ignore_unfinished
    """A callback that gets the report before the search for fixes, to show it early."""
    priority: int | None = None
    """The priority to assume for the pod, in place of a `priority_class`."""
    all_fixes: bool = False

    @property
    def assumes_priority(self) -> bool:
        return bool(self.priority_class) or self.priority is not None


@with_work_limit
def preempt(snapshot: Snapshot, question: PreemptQuestion, setup: Setup) -> PreemptReport:
    """Replay preemption for one pod, and simulate it for the pod's workload.

    A pod that is already on a node is treated as if it were not scheduled yet. For a workload
    without a Pending pod, the report lists the victims that events have recorded. Raises
    KschedxError unless exactly one pod or workload matches the target, and the PriorityClass
    exists.
    """
    _check_priority(question, snapshot)
    if not question.target:
        return _preempt_for_first_pod(snapshot, question, setup)
    return _preempt_for_target(snapshot, question, setup)


def _preempt_for_first_pod(
    snapshot: Snapshot, question: PreemptQuestion, setup: Setup
) -> PreemptReport:
    """Return the report on the Pending pod of the highest priority, which names the others."""
    waiting = [
        pod
        for pod in snapshot.all(Pod).values()
        if pod.pending
        and not (pod.spec.node_name or pod.terminating)
        and question.namespace in (None, pod.namespace)
    ]
    if not waiting:
        return PreemptReport(
            scheduler=setup.scheduler.name,
            version_assumed=setup.version_assumed,
            pod=PodReference(question.namespace or snapshot.only_namespace or "", ""),
            node_count=len(snapshot.all(Node)),
            recorded_victims=(),
            rows=setup.doubt_rows(snapshot),
        )
    waiting.sort(key=lambda pod: (-pod.priority, pod.metadata.creation_timestamp or "", pod.key))
    _, *others = dict.fromkeys(top_workload(pod, snapshot) for pod in waiting)
    question = replace(question, target=f"pod/{waiting[0].key}", on_settled=ignore_unfinished)
    report = _preempt_for_target(snapshot, question, setup)
    if not others:
        return report
    names = join_few_names([str(workload) for workload in others])
    note = Row(Label.NOTE, f"pods of {names} wait too. Name a workload to ask about it")
    return replace(report, rows=in_label_order((*report.rows, note)))


def _preempt_for_running_workload(
    workload: Workload, snapshot: Snapshot, question: PreemptQuestion, setup: Setup
) -> PreemptReport:
    """Return whom the workload has preempted, and whom it would in a rollout of another class."""
    report = report_without_pending_pod(workload, snapshot, setup)
    pods = pods_of(snapshot, workload)
    pod = next((pod for pod in pods if not pod.terminal), pods[0])
    if (assumed := _assumed_priority(question, pod, snapshot)) is None:
        return report
    if assumed.class_name == pod.spec.priority_class_name:
        note = Row(Label.NOTE, f"it has {assumed.class_words} already")
        return replace(report, rows=(*report.rows, note))
    report = replace(
        report,
        pod=replace(report.pod, priority=assumed.priority),
        priority_class=assumed.priority_class,
        is_class_assumed=True,
        budgets_read=snapshot.read(PodDisruptionBudget),
        rows=tuple(row for row in report.rows if row.label is Label.REPORTED),
    )
    replay = AllReplays(snapshot, setup).of(pod)
    if replay.outcomes is None or not isinstance(workload, Rollable):
        return report
    outcome = replay.outcomes.simulate((assumed,), pod)
    left_short = workloads_left_short(outcome.effects, Problem(cluster=replay.cluster))
    report = replace(
        report,
        outcome=outcome,
        left_short=tuple(effect for effect in left_short if effect.workload != outcome.workload),
        rows=(*report.rows, *setup.doubt_rows(snapshot)),
    )
    return with_victims(report, FixScope(replay.cluster, pod.namespace, pod))


def _preempt_for_target(
    snapshot: Snapshot, question: PreemptQuestion, setup: Setup
) -> PreemptReport:
    if not question.assumes_priority and (
        kueue_report := _preempt_in_kueue(snapshot, question, setup)
    ):
        return kueue_report
    if workload := find_workload_without_pending_pod(snapshot, question.target, question.namespace):
        return _preempt_for_running_workload(workload, snapshot, question, setup)
    pod = find_pod_named(snapshot, question.target, question.namespace)
    setup.scheduler_for(pod).require(Ability.PREEMPT)
    if setup.read_metrics is not None:
        from kschedx.answers.question.live_use import with_metrics_near

        snapshot, setup = with_metrics_near([pod], snapshot, setup)

    # Try the pod with its own priority, or with the one that the user has given.
    trials = PriorityTrials(pod, AllReplays(snapshot, setup).of(pod), setup)
    assumed = _assumed_priority(question, pod, snapshot)
    attempt = trials.attempt(assumed)
    report = _report_at_priority(assumed, attempt, trials)
    report, offered_priority = _with_priority_to_offer(report, assumed, attempt, trials)

    # Add what `why` says about the pod. An attempt has `winners` if the pod fits without evictions.
    fits_already = attempt.winners and assumed is None and report.solved
    with_fixes = question.with_fixes and not (pod.spec.node_name or fits_already)
    investigation = _investigate(attempt, trials, with_fixes=with_fixes)
    explanation = explain(investigation)
    if not attempt.winners or report.may_lack_blocking_pods:
        report = replace(
            report, diagnosis=explanation.diagnosis.reason, changes=explanation.changes
        )
    if not (assumed or attempt.winners or report.on_node):
        report = replace(report, outlook=explanation.diagnosis.outlook)
    if (outcome := report.outcome_of_evictions) is not None:
        problem = Problem(cluster=trials.cluster, culprit=investigation.culprit)
        report = replace(report, left_short=tuple(workloads_left_short(outcome.effects, problem)))
    scope = FixScope(trials.cluster, pod.namespace, pod)
    report = with_preempt_rows(report, explanation, scope)
    report = replace(report, rows=in_label_order((*report.rows, *setup.doubt_rows(snapshot))))
    if not with_fixes or (assumed is None and investigation.recovers):
        return report

    question.on_settled(report, Settled.OUTLOOK)
    priority_fix = None
    if offered_priority and offered_priority.class_name != pod.spec.priority_class_name:
        priority_fix = _priority_fix(offered_priority, report, trials)
    search = PodSearch(
        investigation,
        trials.replay.scheduler,
        all_fixes=question.all_fixes,
        priority_fix=priority_fix,
        names_victims=report.is_class_assumed,
    )
    fixes = advise(search)
    # `replays` counts the edits that were tried. An empty `Fixes()` stands for "nothing was tried".
    has_answer = fixes.items or fixes.replays or search.is_searched
    report = replace(report, fixes=fixes if has_answer else Fixes())
    return with_rows_of_priority_fix(report, offered_priority, scope)


def _check_priority(question: PreemptQuestion, snapshot: Snapshot) -> None:
    """Raise KschedxError unless a pod could have the priority that the question assumes."""
    name = question.priority_class
    value = question.priority
    classes = snapshot.all(PriorityClass)
    known_names = {*classes, *SYSTEM_PRIORITIES}
    if name and value is not None:
        raise UsageError("options-contradict", "give a priority or a PriorityClass, not both")
    if name and name not in known_names:
        hint = did_you_mean(closest_names(name, sorted(known_names), count=1))
        if classes and not hint:
            hint = f"PriorityClasses: {join_all(sorted(classes)[:_MAX_CLASSES_IN_HINT])}"
        if name.removeprefix("-").isdigit():
            hint = f"for a number, use --priority {name}"
        raise KschedxError("no-such-object", f"no PriorityClass {name}", hint=hint)
    if value is None or any(item.value == value for item in classes.values()):
        return
    if not _MIN_PRIORITY <= value <= MAX_USER_PRIORITY:
        problem = f"no PriorityClass can have the value {value}"
        hint = f"a new one has a value from {_MIN_PRIORITY} to {MAX_USER_PRIORITY}"
        raise UsageError("usage", problem, hint=hint)


def _assumed_priority(
    question: PreemptQuestion, pod: Pod, snapshot: Snapshot
) -> RaisePriority | None:
    """Return the edit that gives the pod the priority of the question; None if it has none."""
    if question.priority is not None:
        return priority_edit(priority_of_value(pod, question.priority, snapshot), pod)
    if name := question.priority_class:
        stored = snapshot.get(PriorityClass, name)
        value = stored.value if stored else SYSTEM_PRIORITIES[name]
        return priority_edit(Priority(value, name), pod)
    return None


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
    # The real scheduler's last message is about a pod that waits in the unchanged cluster.
    is_real = not (pod.spec.node_name or replay.snapshot.has_what_if_changes)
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
        priority_class=assumed.priority_class if assumed else pod.spec.priority_class_name,
        may_lack_blocking_pods=bool(attempt.winners)
        and is_real
        and may_lack_blocking_pods(Evidence(trials.attempt(None), trials.cluster)),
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
    why_question = WhyQuestion(
        question.target,
        question.namespace,
        with_fixes=question.with_fixes,
        all_fixes=question.all_fixes,
    )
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
