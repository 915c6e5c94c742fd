"""The rows of `preempt`: those of the pod's diagnosis, its victims, and what is not certain."""

from collections.abc import Iterator

from kschedx.advice.edits.edit import Wording
from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.explain.diagnoses.scheduler.undecided import quoted_error
from kschedx.diagnosis.explain.remark import ignored_fields_sentence
from kschedx.diagnosis.rows.evictions import eviction_rows, priority_rows
from kschedx.diagnosis.rows.outcomes import what_stops_the_rest, why_uncertain
from kschedx.diagnosis.rows.row import Label, Row, in_label_order
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.pod_workload import workload_kind_and_name
from kschedx.model.cluster.references import ObjectName
from kschedx.output.reports.explanation import Explanation
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.victims import EvictedPod, HigherPriority
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.outcome import Evictions, Outcome


def with_rows(report: PreemptReport, explanation: Explanation, wording: Wording) -> PreemptReport:
    """Add the rows. `explanation` is about the pod at its own priority."""
    outcome = _outcome_with_victims(report, wording)
    rows = [*_diagnosis_rows(report, explanation), *_doubts(report)]
    if (waits := report.under_way) is not None:
        victims = wording.pods(victim.pod.key for victim in waits.victims)
        rows.append(Row(Label.PREEMPTION, f"has already evicted {victims}"))
    if report.needs_system_class:
        rows.append(Row(Label.PREEMPTION, "possible only with a PriorityClass of the system"))
    evictions = [*eviction_rows(outcome, wording, Label.PREEMPTION)] if outcome else []
    if (higher := report.higher_priority) is not None:
        return replace(
            report, rows=in_label_order(rows), priority_rows=tuple(_at_higher(higher, evictions))
        )
    if outcome is not None:
        rows += (*priority_rows(outcome, wording), *_spared(outcome, report))
    if (simulated := report.outcome_of_evictions) is not None:
        rows += _on_the_rest(simulated, wording)
    if report.is_class_assumed:
        return replace(report, rows=in_label_order(rows), priority_rows=tuple(evictions))
    return replace(report, rows=in_label_order((*evictions, *rows)))


def _diagnosis_rows(report: PreemptReport, explanation: Explanation) -> Iterator[Row]:
    """Yield why the pod has no node. The report has its own rows on preemption."""
    if report.winners or not report.diagnosis:
        return
    rows = [row for row in explanation.diagnosis.rows if row.label is not Label.PREEMPTION]
    yield from rows
    if not (report.under_way or report.not_checked):
        has_both_sides = any(row.label is Label.NEEDS and not row.is_detail for row in rows)
        is_in_verdict = bool(report.held or report.error) or report.obstacle_is_diagnosis
        text = f"it has no node because {report.diagnosis}"
        yield Row(Label.WHY, text, is_detail=has_both_sides or is_in_verdict)


def _at_higher(higher: HigherPriority, evictions: list[Row]) -> Iterator[Row]:
    harms = [row.text for row in evictions if row.label is Label.PREEMPTION]
    yield Row(Label.PREEMPTION, f"with {higher.words}: {', '.join(harms) or 'possible'}")
    if higher.higher_classes:
        classes = join_names(higher.higher_classes, "or")
        yield Row(Label.PREEMPTION, f"also possible with {classes}", is_detail=True)


def _spared(outcome: Outcome, report: PreemptReport) -> Iterator[Row]:
    """Yield what the evictions do not cost, which a question about them wants to know too."""
    harm = outcome.harm
    if not harm.losses:
        return
    must_wait = harm.most_pending or harm.bare_pods or outcome.awaited_autoscalers
    if all(each.is_known for each in harm.losses) and not must_wait:
        pods = inflect(harm.most, "pod gets another node", "pods get other nodes")
        yield Row(Label.PREEMPTION, f"the evicted {pods}", is_replayed=True)
    if report.budgets_read and not harm.may_break_budget:
        yield Row(Label.PREEMPTION, "breaks no PodDisruptionBudget", is_replayed=True)


def _on_the_rest(outcome: Outcome, wording: Wording) -> Iterator[Row]:
    """Yield what keeps the workload from its goal despite the evictions."""
    if outcome.not_checked:
        yield Row(Label.UNSURE, outcome.not_checked)
    elif outcome.may_fail:
        yield Row(Label.UNSURE, why_uncertain(outcome, wording))
    elif rest := what_stops_the_rest(outcome, wording):
        yield Row(Label.THEN, rest, is_replayed=True)


def _doubts(report: PreemptReport) -> Iterator[Row]:
    if report.premise:
        yield Row(Label.NOTE, report.premise)
    if report.not_checked:
        yield from (Row(Label.UNSURE, cause.message) for cause in report.unchecked[:1])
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
    possible = report.shortlist.may_nominate if report.shortlist is not None else ()
    if others := [name for name in possible if name not in report.nominated]:
        instead = join_few_names(others, "or")
        yield Row(Label.UNSURE, f"the scheduler compares only some nodes, and may choose {instead}")


def _outcome_with_victims(report: PreemptReport, wording: Wording) -> Outcome | None:
    """Return the simulated outcome, or else the dry run's victims in the form of one."""
    outcome = report.outcome_of_evictions
    if outcome is not None and (outcome.victims or not outcome.not_checked):
        return outcome
    if not (report.victims and report.enabled):
        return None
    by_workload: dict[ObjectName, list[EvictedPod]] = {}
    for victim in report.victims:
        by_workload.setdefault(_workload_of(victim.pod.key, wording), []).append(victim)
    equals = (pod.key for best in report.candidates[:1] for pod in best.equals)
    return Outcome(
        _workload_of(report.pod.key, wording),
        wanted=1,
        ready=1,
        ready_before=0,
        lowest_ready=0,
        waiting=1,
        placed=1,
        evictions=tuple(_evictions(name, lost, wording) for name, lost in by_workload.items()),
        evicted_instead=tuple(sorted({_workload_of(key, wording) for key in equals})),
        broken_budgets=report.dry_run_budgets,
    )


def _workload_of(key: str, wording: Wording) -> ObjectName:
    snapshot = wording.cluster.snapshot
    pod = snapshot.all(Pod)[key]
    kind, name = workload_kind_and_name(pod, snapshot)
    return ObjectName(kind if pod.metadata.controller else BARE_POD, pod.namespace, name)


def _evictions(workload: ObjectName, victims: list[EvictedPod], wording: Wording) -> Evictions:
    by_node = wording.cluster.pods_in_namespace(workload.namespace)
    placed = (pod.key for pods in by_node.values() for pod in pods)
    return Evictions(
        workload,
        tuple(victim.pod.key for victim in victims),
        of=sum(_workload_of(key, wording) == workload for key in placed),
        returning=sum(bool(victim.nodes) for victim in victims),
        priority=max(victim.pod.priority for victim in victims),
    )
