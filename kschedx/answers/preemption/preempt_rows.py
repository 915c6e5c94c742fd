"""Writes the explanatory lines of `kschedx preempt`.

They say why the pod has no node, which pods it would evict, and what is uncertain. A `Row` is one
labelled line, and a row that is a "detail" is shown only with --details. The victims come from the
"outcome", a simulation of the pod's whole workload, or else from the "dry run", one round of the
scheduler's preemption for the pod alone.
"""

from collections.abc import Iterator

from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.priority import RaisePriority
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names
from kschedx.diagnosis.diagnoses.scheduler.undecided import quoted_error
from kschedx.diagnosis.remark import ignored_fields_sentence
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.pod_workload import workload_kind_and_name
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.victims import EvictedPod
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.outcome import Evictions, Outcome
from kschedx.replay.simulate.victim import Aftermath, PreemptedPod
from kschedx.rows.evictions import eviction_rows, rows_beside_victims, victim_rows
from kschedx.rows.outcomes import what_stops_the_rest, why_uncertain
from kschedx.rows.row import Label, Row, in_label_order
from kschedx.rows.victim_table import victim_table


def with_preempt_rows(
    report: PreemptReport, explanation: Explanation, scope: FixScope
) -> PreemptReport:
    """Return the report with its rows and its table of victims.

    `explanation` is about the pod at its own priority.
    """
    rows = [*_diagnosis_rows(report, explanation), *_doubt_rows(report)]
    if (running_preemption := report.nomination_under_way) is not None:
        victims = scope.pods(victim.pod.key for victim in running_preemption.victims)
        rows.append(Row(Label.PREEMPTION, f"has already evicted {victims}"))
    if report.needs_system_class:
        rows.append(Row(Label.PREEMPTION, "possible only with a PriorityClass of the system"))
    if report.higher_priority and report.higher_priority.higher_classes:
        classes = join_names(report.higher_priority.higher_classes, "or")
        rows.append(Row(Label.PREEMPTION, f"also possible with {classes}", is_detail=True))
    return with_victims(replace(report, rows=tuple(rows)), scope)


def with_victims(report: PreemptReport, scope: FixScope) -> PreemptReport:
    """Return the report with the table of victims, and the rows on what else the evictions do."""
    rows = list(report.rows)
    if (simulated := report.outcome_of_evictions) is not None:
        rows += _remaining_obstacle_rows(simulated, scope)
    outcome = _outcome_with_victims(report, scope)
    if outcome is None:
        return replace(report, rows=in_label_order(rows))
    table = victim_table(_with_tied_victims(outcome, report, scope), scope.cluster)
    if not table.pods:  # Only pods that are Pending now are evicted, after they have started.
        rows += eviction_rows(outcome, scope, Label.PREEMPTION)
        return replace(report, rows=in_label_order(rows))
    rows += rows_beside_victims(outcome, scope)
    if report.budgets_read and not outcome.harm.may_break_budget:
        rows.append(Row(Label.PREEMPTION, "breaks no PodDisruptionBudget", is_computed=True))
    if scope.cluster.snapshot.lacks_pods:
        rows.append(Row(Label.UNSURE, "the input lacks some pods, so others may be evicted"))
    return replace(
        report,
        rows=in_label_order(rows),
        victim_table=table,
        victim_rows=tuple(victim_rows(outcome, scope)),
    )


def with_rows_of_priority_fix(
    report: PreemptReport, priority: RaisePriority | None, scope: FixScope
) -> PreemptReport:
    """Return the report with the rows of the fix for `priority` that only repeat its table.

    The commands of a fix are simulated once more, and may then have other victims.
    """
    fixes = report.fixes.items if report.fixes else ()
    of_fix = next((fix.outcome for fix in fixes if fix.edits == (priority,)), None)
    of_table = report.outcome_of_evictions
    if not (of_fix and of_table and report.victim_table.pods):
        return report
    if of_fix.harm.summary_key != of_table.harm.summary_key:
        return report
    return replace(report, rows_in_table=tuple(victim_rows(of_fix, scope)))


def _with_tied_victims(outcome: Outcome, report: PreemptReport, scope: FixScope) -> Outcome:
    """Return the outcome with the victims on all nodes that the dry run may choose just as well."""
    nodes = {*report.nominated, *(report.shortlist.may_nominate if report.shortlist else ())}
    keys: set[str] = set()
    for candidate in report.candidates:
        if candidate.node in nodes:
            keys.update(victim.pod.key for victim in candidate.victims)
            keys.update(pod.key for pod in candidate.equals)
    pods = scope.cluster.snapshot.all(Pod)
    keys = {key for key in keys if key in pods and not pods[key].terminating}
    workloads = {*outcome.evicted_instead, *(_workload_of(key, scope) for key in keys)}
    workloads.difference_update(victim.workload for victim in outcome.preempted_pods)
    return replace(
        outcome,
        possible_victims=outcome.possible_victims | keys,
        evicted_instead=tuple(sorted(workloads)),
    )


def _diagnosis_rows(report: PreemptReport, explanation: Explanation) -> Iterator[Row]:
    """Yield why the pod has no node, except the rows on preemption, which this module writes."""
    if not report.diagnosis:
        return
    rows = [row for row in explanation.diagnosis.rows if row.label is not Label.PREEMPTION]
    yield from rows
    if not (report.nomination_under_way or report.not_checked):
        # The summary is only a detail if the verdict or a row on the pod's needs already says it.
        shows_needs = any(row.label is Label.NEEDS and not row.is_detail for row in rows)
        is_in_verdict = (
            bool(report.held or report.error or report.winners) or report.obstacle_is_diagnosis
        )
        text = f"it has no node because {report.diagnosis}"
        yield Row(Label.WHY, text, is_detail=shows_needs or is_in_verdict)


def _remaining_obstacle_rows(outcome: Outcome, scope: FixScope) -> Iterator[Row]:
    """Yield what may still keep the workload from running fully, despite the evictions."""
    if outcome.not_checked:
        yield Row(Label.UNSURE, outcome.not_checked)
    elif outcome.may_fail:
        yield Row(Label.UNSURE, why_uncertain(outcome, scope))
    elif obstacle := what_stops_the_rest(outcome, scope):
        yield Row(Label.THEN, obstacle, is_computed=True)


def _doubt_rows(report: PreemptReport) -> Iterator[Row]:
    """Yield what the answer assumes, and what it could not check."""
    if report.already_scheduled_note:
        yield Row(Label.NOTE, report.already_scheduled_note)
    if report.not_checked:
        if report.unchecked:
            yield Row(Label.UNSURE, report.unchecked[0].message)
    elif report.undecided_by and report.eligible and not report.held:
        yield Row(Label.PREEMPTION, f"by the other rules, it {report.dry_run_result}")
    if report.error:
        yield Row(
            Label.UNSURE, f"the scheduler fails with {quoted_error(report.error)}", is_detail=True
        )
    if report.unknown_fields:
        yield Row(Label.UNSURE, ignored_fields_sentence(report.scheduler, report.unknown_fields))
    if report.nominated and report.outcome is None and not report.on_node:
        yield Row(Label.UNSURE, "what other waiting pods of its workload would evict")
    # In a large cluster, the scheduler stops at enough candidates, starting from a random node.
    possible_nodes = report.shortlist.may_nominate if report.shortlist is not None else ()
    if other_nodes := [name for name in possible_nodes if name not in report.nominated]:
        names = join_few_names(other_nodes, "or")
        yield Row(Label.UNSURE, f"the scheduler compares only some nodes, and may choose {names}")


def _outcome_with_victims(report: PreemptReport, scope: FixScope) -> Outcome | None:
    """Return the simulated outcome, or else one that is made up from the dry run's victims.

    Return None if there is no usable simulation and the dry run evicts nothing.
    """
    outcome = report.outcome_of_evictions
    if outcome is not None and (outcome.victims or not outcome.not_checked):
        return outcome
    if not (report.victims and report.enabled):  # `enabled`: whether the scheduler preempts at all
        return None
    by_workload: dict[ObjectName, list[EvictedPod]] = {}
    for victim in report.victims:
        by_workload.setdefault(_workload_of(victim.pod.key, scope), []).append(victim)
    # The dry run is about one pod, which gets its node.
    return Outcome(
        _workload_of(report.pod.key, scope),
        wanted=1,
        ready=1,
        ready_before=0,
        lowest_ready=0,
        waiting=1,
        placed=1,
        evictions=tuple(
            _summarize_evictions(workload, victims, scope)
            for workload, victims in by_workload.items()
        ),
        broken_budgets=report.dry_run_budgets,
        preempted_pods=tuple(_as_preempted(victim, scope) for victim in report.victims),
    )


def _as_preempted(victim: EvictedPod, scope: FixScope) -> PreemptedPod:
    """Return a victim of the dry run in the form that a simulation gives to its victims."""
    key = victim.pod.key
    if not victim.recreated:
        aftermath = Aftermath.GONE
    else:
        aftermath = Aftermath.MOVES if victim.nodes else Aftermath.STAYS_PENDING
    node = scope.cluster.snapshot.all(Pod)[key].spec.node_name
    return PreemptedPod(key, _workload_of(key, scope), victim.pod.priority, node, aftermath)


def _workload_of(key: str, scope: FixScope) -> ObjectName:
    """Return the name of the workload of the pod with this "namespace/name"."""
    snapshot = scope.cluster.snapshot
    pod = snapshot.all(Pod)[key]
    kind, name = workload_kind_and_name(pod, snapshot)
    return ObjectName(kind if pod.metadata.controller else BARE_POD, pod.namespace, name)


def _summarize_evictions(
    workload: ObjectName, victims: list[EvictedPod], scope: FixScope
) -> Evictions:
    """Return the summary of one workload's victims, out of all its pods on nodes."""
    by_node = scope.cluster.pods_in_namespace(workload.namespace)
    placed = (pod.key for pods in by_node.values() for pod in pods)
    return Evictions(
        workload,
        tuple(victim.pod.key for victim in victims),
        of=sum(_workload_of(key, scope) == workload for key in placed),
        returning=sum(bool(victim.nodes) for victim in victims),
        priority=max(victim.pod.priority for victim in victims),
    )
