"""Writes the explanatory lines of `kschedx preempt`.

They say why the pod has no node, which pods it would evict, and what is uncertain. A `Row` is one
labelled line, and a row that is a "detail" is shown only with --details. The victims come from the
"outcome", a simulation of the pod's whole workload, or else from the "dry run", one round of the
scheduler's preemption for the pod alone.
"""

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


def with_preempt_rows(
    report: PreemptReport, explanation: Explanation, wording: Wording
) -> PreemptReport:
    """Return the report with its rows. `explanation` is about the pod at its own priority.

    Evictions that need another priority than the pod's own go into `priority_rows`.
    """
    outcome = _outcome_with_victims(report, wording)
    rows = [*_diagnosis_rows(report, explanation), *_doubt_rows(report)]
    if (running_preemption := report.nomination_under_way) is not None:
        victims = wording.pods(victim.pod.key for victim in running_preemption.victims)
        rows.append(Row(Label.PREEMPTION, f"has already evicted {victims}"))
    if report.needs_system_class:
        rows.append(Row(Label.PREEMPTION, "possible only with a PriorityClass of the system"))
    evictions = [*eviction_rows(outcome, wording, Label.PREEMPTION)] if outcome else []
    if (higher := report.higher_priority) is not None:
        return replace(
            report,
            rows=in_label_order(rows),
            priority_rows=tuple(_higher_priority_rows(higher, evictions)),
        )
    if outcome is not None:
        rows += (*priority_rows(outcome, wording), *_reassuring_rows(outcome, report))
    if (simulated := report.outcome_of_evictions) is not None:
        rows += _remaining_obstacle_rows(simulated, wording)
    if report.is_class_assumed:
        return replace(report, rows=in_label_order(rows), priority_rows=tuple(evictions))
    return replace(report, rows=in_label_order((*evictions, *rows)))


def _diagnosis_rows(report: PreemptReport, explanation: Explanation) -> Iterator[Row]:
    """Yield why the pod has no node, except the rows on preemption, which this module writes."""
    if report.winners or not report.diagnosis:  # With `winners`, it fits without evictions.
        return
    rows = [row for row in explanation.diagnosis.rows if row.label is not Label.PREEMPTION]
    yield from rows
    if not (report.nomination_under_way or report.not_checked):
        # The summary is only a detail if the verdict or a row on the pod's needs already says it.
        shows_needs = any(row.label is Label.NEEDS and not row.is_detail for row in rows)
        is_in_verdict = bool(report.held or report.error) or report.obstacle_is_diagnosis
        text = f"it has no node because {report.diagnosis}"
        yield Row(Label.WHY, text, is_detail=shows_needs or is_in_verdict)


def _higher_priority_rows(higher: HigherPriority, evictions: list[Row]) -> Iterator[Row]:
    """Yield whom the pod would evict with a higher priority, and which other classes work too."""
    harms = [row.text for row in evictions if row.label is Label.PREEMPTION]
    yield Row(Label.PREEMPTION, f"with {higher.priority_text}: {', '.join(harms) or 'possible'}")
    if higher.higher_classes:
        classes = join_names(higher.higher_classes, "or")
        yield Row(Label.PREEMPTION, f"also possible with {classes}", is_detail=True)


def _reassuring_rows(outcome: Outcome, report: PreemptReport) -> Iterator[Row]:
    """Yield the good news, if true: the victims get other nodes, and no budget is broken."""
    harm = outcome.harm
    if not harm.losses:
        return
    some_victim_waits = harm.most_pending or harm.bare_pods or outcome.awaited_autoscalers
    if all(loss.is_known for loss in harm.losses) and not some_victim_waits:
        pods = inflect(harm.most, "pod gets another node", "pods get other nodes")
        yield Row(Label.PREEMPTION, f"the evicted {pods}", is_replayed=True)
    if report.budgets_read and not harm.may_break_budget:
        yield Row(Label.PREEMPTION, "breaks no PodDisruptionBudget", is_replayed=True)


def _remaining_obstacle_rows(outcome: Outcome, wording: Wording) -> Iterator[Row]:
    """Yield what may still keep the workload from running fully, despite the evictions."""
    if outcome.not_checked:
        yield Row(Label.UNSURE, outcome.not_checked)
    elif outcome.may_fail:
        yield Row(Label.UNSURE, why_uncertain(outcome, wording))
    elif obstacle := what_stops_the_rest(outcome, wording):
        yield Row(Label.THEN, obstacle, is_replayed=True)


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


def _outcome_with_victims(report: PreemptReport, wording: Wording) -> Outcome | None:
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
        by_workload.setdefault(_workload_of(victim.pod.key, wording), []).append(victim)
    # These pods are as good as the victims on the best node, so they may be evicted instead.
    alternatives = report.candidates[0].equals if report.candidates else ()
    # The dry run is about one pod, which gets its node.
    return Outcome(
        _workload_of(report.pod.key, wording),
        wanted=1,
        ready=1,
        ready_before=0,
        lowest_ready=0,
        waiting=1,
        placed=1,
        evictions=tuple(
            _summarize_evictions(workload, victims, wording)
            for workload, victims in by_workload.items()
        ),
        evicted_instead=tuple(sorted({_workload_of(pod.key, wording) for pod in alternatives})),
        broken_budgets=report.dry_run_budgets,
    )


def _workload_of(key: str, wording: Wording) -> ObjectName:
    """Return the name of the workload of the pod with this "namespace/name"."""
    snapshot = wording.cluster.snapshot
    pod = snapshot.all(Pod)[key]
    kind, name = workload_kind_and_name(pod, snapshot)
    return ObjectName(kind if pod.metadata.controller else BARE_POD, pod.namespace, name)


def _summarize_evictions(
    workload: ObjectName, victims: list[EvictedPod], wording: Wording
) -> Evictions:
    """Return the summary of one workload's victims, out of all its pods on nodes."""
    by_node = wording.cluster.pods_in_namespace(workload.namespace)
    placed = (pod.key for pods in by_node.values() for pod in pods)
    return Evictions(
        workload,
        tuple(victim.pod.key for victim in victims),
        of=sum(_workload_of(key, wording) == workload for key in placed),
        returning=sum(bool(victim.nodes) for victim in victims),
        priority=max(victim.pod.priority for victim in victims),
    )
