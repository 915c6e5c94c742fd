"""The answer of `kschedx preempt`: whether evicting other pods makes room for a pod.

The answer rests on two things. A "dry run" of the scheduler's preemption for one pod shows which
node and victims it would choose. A simulation over time shows what happens to all waiting pods of
the workload, and to their victims; its result is the "outcome". If the pod's priority is too low,
higher ones are tried, and the lowest that helps is offered as a fix.

`assumed` is the edit that gives the pod the priority of --priority-class or --priority, or None.
"""

from collections.abc import Sequence
from functools import partial

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.pipeline import advise
from kschedx.advice.problem import Problem
from kschedx.advice.searches.pod import PodSearch
from kschedx.advice.trials.culprit import workloads_left_short
from kschedx.answers.pending.explaining import describe
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why import WhyQuestion, kueue_admissions_of, why
from kschedx.answers.preemption.preempt_rows import (
    describe_victims,
    explanatory_rows,
    rows_repeating_table,
)
from kschedx.answers.preemption.priority_trials import PriorityTrials
from kschedx.answers.preemption.question import PreemptQuestion, assumed_priority, check_priority
from kschedx.answers.preemption.recorded_victims import recorded_victim_rows, recorded_victims_of
from kschedx.answers.preemption.results import PreemptionResult, try_preemption
from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.setup import Setup
from kschedx.answers.question.targets import (
    find_pod_named,
    find_workload_without_pending_pod,
    may_name_volcano_group,
)
from kschedx.base.record import asdict, replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName, PodReference
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.preempt_dry_run import PreemptionDryRun
from kschedx.output.reports.settled import Settled, ignore_unfinished
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.scheduler import Ability
from kschedx.rows.row import Label, Row, in_label_order
lazy from kschedx.answers.pending.pod_groups import find_volcano_object, require_group_of
lazy from kschedx.answers.preemption.gangs import preempt_for_first_gang, preempt_for_gang
lazy from kschedx.answers.question.live_use import with_metrics_near
lazy from kschedx.model.api.volcano import PodGroup, VolcanoJob


@with_work_limit
def preempt(snapshot: Snapshot, question: PreemptQuestion, setup: Setup) -> PreemptReport:
    """Replay preemption for one pod, and simulate it for the pod's workload.

    A pod that is already on a node is treated as if it were not scheduled yet. For a workload
    without a Pending pod, the report lists the victims that events have recorded. Raises
    KschedxError unless exactly one pod or workload matches the target, and the PriorityClass
    exists.
    """
    check_priority(question, snapshot)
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
    may_be_for_gang = not waiting and may_name_volcano_group(snapshot, None)
    if may_be_for_gang and (volcano_report := preempt_for_first_gang(snapshot, question, setup)):
        return volcano_report
    if not waiting:
        return PreemptReport(
            scheduler=setup.scheduler.name,
            version_assumed=setup.version_assumed,
            pod=PodReference(question.namespace or snapshot.coverage.sole_namespace or "", ""),
            node_count=len(snapshot.all(Node)),
            recorded_victims=(),
            rows=setup.doubt_rows(snapshot),
        )
    waiting.sort(key=lambda pod: (-pod.priority, pod.metadata.creation_timestamp or "", pod.key))
    _, *others = dict.fromkeys(top_workload(pod, snapshot) for pod in waiting)
    question = replace(question, target=f"pod/{waiting[0].key}", on_settled=ignore_unfinished)
    notes = []
    if others:
        names = join_few_names([str(workload) for workload in others])
        notes.append(Row(Label.NOTE, f"pods of {names} wait too. Name a workload to ask about it"))
    return _preempt_for_target(snapshot, question, setup, notes)


def _preempt_for_target(
    snapshot: Snapshot, question: PreemptQuestion, setup: Setup, notes: Sequence[Row] = ()
) -> PreemptReport:
    """Return the report on the question's target. `notes` are further rows for a Pending pod."""
    if may_name_volcano_group(snapshot, question.target) and (
        volcano_report := _preempt_for_volcano_object(snapshot, question, setup)
    ):
        return volcano_report
    if not question.assumes_priority and (
        kueue_report := _preempt_in_kueue(snapshot, question, setup, notes)
    ):
        return kueue_report
    if workload := find_workload_without_pending_pod(snapshot, question.target, question.namespace):
        return _preempt_for_running_workload(workload, snapshot, question, setup)
    pod = find_pod_named(snapshot, question.target, question.namespace)
    if Ability.BATCH in setup.scheduler_for(pod).abilities:
        return preempt_for_gang(pod, snapshot, question, setup, notes)
    setup.scheduler_for(pod).require(Ability.PREEMPT)
    if setup.read_metrics is not None:
        snapshot, setup = with_metrics_near([pod], snapshot, setup)
    trials = PriorityTrials(pod, AllReplays(snapshot, setup).for_pod(pod), setup)
    return _preempt_for_pod(trials, question, (*setup.doubt_rows(snapshot), *notes))


def _preempt_for_volcano_object(
    snapshot: Snapshot, question: PreemptQuestion, setup: Setup
) -> PreemptReport | None:
    """Return the report on a PodGroup or a Volcano Job; None if the target is of another kind."""
    item = find_volcano_object(snapshot, question.target, question.namespace)
    if isinstance(item, VolcanoJob):
        item = require_group_of(item, snapshot)
    return preempt_for_gang(item, snapshot, question, setup) if isinstance(item, PodGroup) else None


def _preempt_for_running_workload(
    workload: Workload, snapshot: Snapshot, question: PreemptQuestion, setup: Setup
) -> PreemptReport:
    """Return whom the workload has preempted, and whom it would in a rollout of another class."""
    pods = pods_of(snapshot, workload)
    recorded = recorded_victims_of(pods, snapshot)
    rows = recorded_victim_rows(recorded)
    pod = next((pod for pod in pods if not pod.terminal), pods[0])
    assumed = assumed_priority(question, pod, snapshot)
    if assumed is not None and assumed.class_name == pod.spec.priority_class_name:
        rows.append(Row(Label.NOTE, f"it has {assumed.class_text} already"))
        assumed = None
    reference = PodReference(workload.namespace, workload.name)
    # No pod waits, so this dry run has only the facts about the question.
    dry_run = PreemptionDryRun(
        scheduler=setup.scheduler_for(pods[0]).name,
        version_assumed=setup.version_assumed,
        pod=replace(reference, priority=assumed.priority) if assumed else reference,
        node_count=len(snapshot.all(Node)),
        workload=ObjectName.of(workload),
        budgets_read=assumed is None or snapshot.was_read(PodDisruptionBudget),
    )
    build = partial(PreemptReport, **asdict(dry_run), recorded_victims=recorded)
    if assumed is None:
        return build(rows=tuple(rows))

    build = partial(build, priority_class=assumed.priority_class, is_class_assumed=True)
    reported_rows = tuple(row for row in rows if row.label is Label.REPORTED)
    replay = AllReplays(snapshot, setup).for_pod(pod)
    if replay.outcome_simulator is None or not isinstance(workload, Rollable):
        return build(rows=reported_rows)
    outcome = replay.outcome_simulator.outcome_without_work_limit((assumed,), pod)
    left_short = workloads_left_short(outcome.effects, Problem(cluster=replay.cluster))
    victims = describe_victims(outcome, dry_run, None, FixScope(replay.cluster, pod.namespace, pod))
    return build(
        outcome=outcome,
        outcome_of_evictions=outcome,
        bystander_effects=tuple(
            effect for effect in left_short if effect.workload != outcome.workload
        ),
        victim_table=victims.table,
        rows=in_label_order((*reported_rows, *setup.doubt_rows(snapshot), *victims.other_rows)),
    )


def _preempt_for_pod(
    trials: PriorityTrials, question: PreemptQuestion, notes: Sequence[Row]
) -> PreemptReport:
    """Return the report on the pod of `trials`. `notes` are further rows for it."""
    pod = trials.pod
    assumed = assumed_priority(question, pod, trials.replay.snapshot)
    attempt = trials.attempt(assumed)
    result = try_preemption(attempt, assumed, trials)
    own = result.at_priority
    dry_run = own.dry_run

    # Find what `why` says about the pod. An attempt has `best_nodes` if the pod fits without
    # evictions.
    fits_already = (
        attempt.best_nodes and assumed is None and dry_run.gets_node and not own.helps_only_some
    )
    with_fixes = question.with_fixes and not (pod.spec.node_name or fits_already)
    investigation = _investigate(attempt, trials, with_fixes=with_fixes)
    described = describe(investigation)
    diagnosis = described.explanation(described.alone).diagnosis
    shown_diagnosis = (
        diagnosis if not attempt.best_nodes or dry_run.may_lack_blocking_pods else None
    )
    shows_outlook = not (assumed or attempt.best_nodes or dry_run.on_node)

    outcome = result.outcome_of_evictions
    problem = Problem(cluster=trials.cluster, culprit=investigation.culprit)
    left_short = workloads_left_short(outcome.effects, problem) if outcome else ()
    scope = FixScope(trials.cluster, pod.namespace, pod)
    victims = describe_victims(outcome, dry_run, result.higher_priority, scope)
    rows = *explanatory_rows(result, shown_diagnosis, scope), *victims.other_rows, *notes
    build = partial(
        PreemptReport,
        **asdict(dry_run),
        priority_class=assumed.priority_class if assumed else pod.spec.priority_class_name,
        is_class_assumed=assumed is not None,
        outcome=own.outcome,
        helps_only_some=own.helps_only_some,
        nomination=own.nomination,
        is_under_way=own.nomination_under_way is not None,
        higher_priority=result.higher_priority,
        no_priority_helps=result.no_priority_helps,
        needs_system_class=result.needs_system_class,
        partner=result.partner,
        obstacle_is_diagnosis=result.obstacle_is_diagnosis,
        outcome_of_evictions=outcome,
        bystander_effects=tuple(left_short),
        diagnosis=shown_diagnosis.reason if shown_diagnosis else "",
        changes=shown_diagnosis.culprit_changes if shown_diagnosis else (),
        outlook=diagnosis.outlook if shows_outlook else (),
        victim_table=victims.table,
        rows=in_label_order(rows),
    )
    if not with_fixes or (assumed is None and investigation.recovers_by_itself):
        return build()
    question.on_settled(build(), Settled.OUTLOOK)
    fixes = _search_fixes(investigation, result, question, trials)
    return build(fixes=fixes, rows_in_table=rows_repeating_table(fixes, result, victims, scope))


def _search_fixes(
    investigation: Investigation,
    result: PreemptionResult,
    question: PreemptQuestion,
    trials: PriorityTrials,
) -> Fixes:
    """Return the fixes, with the one that raises the priority. They are empty if none was tried."""
    offer = result.priority_to_offer
    priority_fix = None
    if offer and offer.class_name != trials.pod.spec.priority_class_name:
        priority_fix = _priority_fix(offer, result, trials, is_assumed=question.assumes_priority)
    search = PodSearch(
        investigation,
        trials.replay.scheduler,
        all_fixes=question.all_fixes,
        priority_fix=priority_fix,
        names_victims=question.assumes_priority,
    )
    # If waiting is enough, a search for the card alone would leave out the alternatives to it.
    if question.for_short_screen and not search.problem.ends_by_waiting:
        search = replace(search, only_shown=True)
    fixes = advise(search)
    # `replays` counts the edits that were tried.
    return fixes if fixes.items or fixes.replays or search.can_test_edits else Fixes()


def _investigate(attempt: Attempt, trials: PriorityTrials, *, with_fixes: bool) -> Investigation:
    """Return what `why` finds about the pod. A pod with a node is explained as if it were new."""
    if trials.pod.spec.node_name:
        return investigate(Evidence(attempt, trials.cluster))
    return investigate(trials.replay.evidence(trials.pod, with_remedies=with_fixes))


def _priority_fix(
    edit: RaisePriority, result: PreemptionResult, trials: PriorityTrials, *, is_assumed: bool
) -> Fix:
    """Return the candidate fix that raises the priority, with its simulated outcome or victims."""
    fix = Fix((edit,))
    dry_run = result.at_priority.dry_run
    higher = result.higher_priority
    if higher is not None or is_assumed:  # This priority has been tried already.
        fix = fix.with_trial(best_nodes=(higher.node,) if higher else dry_run.nominated[:1])
        outcome = result.outcome_of_evictions
    else:
        outcome = trials.outcome(edit)
    if outcome is not None:
        return fix.with_outcome(outcome)
    return fix.with_price(victims=tuple(victim.pod.key for victim in (higher or dry_run).evicted))


def _preempt_in_kueue(
    snapshot: Snapshot, question: PreemptQuestion, setup: Setup, notes: Sequence[Row]
) -> PreemptReport | None:
    """Return the report on whom Kueue evicts for the target; None unless that waits for Kueue."""
    if kueue_admissions_of(AllReplays(snapshot, setup)) is None:
        return None
    why_question = WhyQuestion(
        question.target,
        question.namespace,
        with_fixes=question.with_fixes,
        all_fixes=question.all_fixes,
        asks_for_evictions=True,
    )
    report = why(snapshot, why_question, setup)
    admission = report.admission
    if admission is None or (admission.has_quota and report.featured_explanation is not None):
        return None  # Kueue has no part in it, or has given its quota, and a pod waits for a node.
    _, namespace, name = admission.target.split("/")
    # A gated pod has an explanation of its own. A suspended Job has no pods, and so has none.
    explanation = report.explanations[0] if report.explanations else None
    rows = tuple(map(_reveal_preemption_row, admission.diagnosis.rows))
    return PreemptReport(
        scheduler=report.scheduler,
        version_assumed=report.version_assumed,
        pod=explanation.pod if explanation is not None else PodReference(namespace, name),
        node_count=len(snapshot.all(Node)),
        held=tuple(explanation.rejection) if explanation is not None else (),
        diagnosis=admission.diagnosis.reason,
        admission=admission,
        rows=in_label_order((*rows, *notes)) if notes else rows,
        outlook=admission.diagnosis.outlook,
        fixes=admission.fixes,
    )


def _reveal_preemption_row(row: Row) -> Row:
    """Return a row of `why`. If it is about preemption, it is shown even without --details."""
    return replace(row, is_detail=False) if row.label is Label.PREEMPTION else row
