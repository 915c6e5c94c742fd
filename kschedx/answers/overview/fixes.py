"""Adds fixes to the overview, which `kschedx why` prints when it has no target.

The overview has one row for each cause that keeps pods from running. A row's fixes come from the
full answer of `why` for one of its pods or workloads, which is costly. So only the most urgent rows
get a fix, and only the best one. If there is just one cause, the full answer is shown.

A row's `owners` are its workloads, and its `explanations` are about their Pending pods.
`first_faulty_workload` is set if the row is about a workload itself, such as one whose pods are
refused.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.searches.shared_pods import MAX_PODS_TO_SIMULATE, for_all_workloads
from kschedx.answers.overview.remedies import pods_of_row
from kschedx.answers.pending.explanation_parts import PodFixes
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why_additions import all_notes
from kschedx.answers.pending.why_parts import AllPods, WhyParts, why_report
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.base.work import SearchKind, all_or_nothing
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import top_controller_of
from kschedx.model.cluster.workloads.pod_workload import BARE_POD, top_workload
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import WhyReport
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.rows.row import Label, Row
lazy from kschedx.answers.overview.joint_fixes import with_fixes_for_row

AnswerFor = Callable[[str, Sequence[Row], Callable[[WhyParts], WhyParts] | None], WhyReport]
"""The function that answers `why` for a target, with fixes, and puts the given notes first.

Its last argument, if any, extends the parts before the report is built from them.
"""
_URGENT_ROWS: Final = 3
"""The number of rows that get a fix."""


def overview_report_with_fixes(
    parts: WhyParts, overview: tuple[OverviewRow, ...], replays: AllReplays, answer_for: AnswerFor
) -> WhyReport:
    """Return the report with fixes in its overview, or with the full answer for an only cause."""
    notes = all_notes(parts, replays)
    effects = replays.setup.what_if_effects
    first, *others = overview
    names_namespace = isinstance(parts.target, AllPods) and parts.target.is_named_as_target
    is_only_cause = not (others or names_namespace) and _has_answer(first, replays)
    if is_only_cause and not _needs_its_row(first) and _has_problem(parts, replays):
        return _report_with_full_answer(parts, first, notes, replays, answer_for)
    if len(replays.snapshot.all(Pod)) <= MAX_PODS_TO_SIMULATE:
        overview = _with_fixes(overview, replays, answer_for)
    return why_report(parts, overview, notes, effects)


def _has_problem(parts: WhyParts, replays: AllReplays) -> bool:
    """Return whether something waits or is harmed. Pods that a kubelet rejected do not count."""
    return (
        bool(parts.explanations)
        or parts.has_faulty_workload
        or any(admission.finding for admission in parts.kueue.admissions)
        or bool(harmed_effects(replays.setup.what_if_effects))
    )


def _with_fixes(
    overview: Sequence[OverviewRow], replays: AllReplays, answer_for: AnswerFor
) -> tuple[OverviewRow, ...]:
    """Return the rows, of which the most urgent ones have their best fix."""
    rows = list(overview)
    # If only one row would be left without a fix, there is room for its fix too.
    urgent_rows = rows[:_URGENT_ROWS] if len(rows) > _URGENT_ROWS + 1 else rows
    costly_workloads = set[ObjectName]()  # Their search has hit the work limit, and would again.
    for position, row in enumerate(urgent_rows):
        # A remedy covers all the row's workloads, which a fix for the first one would not.
        has_remedy = row.forecast is not None or row.fix_for_all is not None
        if (has_remedy and len(row.owners) > 1) or not _has_answer(row, replays):
            continue
        if row.owners and row.owners[0] in costly_workloads:
            continue
        row_with_fix = row
        with all_or_nothing(SearchKind.FIXES_OF_OVERVIEW) as search, suppress(KschedxError):
            row_with_fix = _with_fix(row, answer_for(row.target, (), None), replays)
        # A search that hit the work limit may have missed the best fix. Show none, rather than one
        # that differs from the first fix of the full answer.
        if not search.ran_out:
            rows[position] = row_with_fix
        elif row.owners:
            costly_workloads.add(row.owners[0])
    return tuple(rows)


def _with_fix(row: OverviewRow, full_answer: WhyReport, replays: AllReplays) -> OverviewRow:
    """Return the row with the best fix from the full answer for its first workload.

    If the row has several workloads, the first fix that a replay has confirmed is also extended to
    all of them, unless a repair of the cause comes before it.
    """
    # A workload whose pods cannot be created may also have Pending pods. Their fixes come first in
    # the full answer, but belong to another row.
    creation_fixes = (
        full_answer.creation_fixes if row.first_faulty_workload and not row.explanations else None
    )
    if creation_fixes and creation_fixes.items:
        fixes: Sequence[Fix] = creation_fixes.items
    else:
        fixes = full_answer.numbered_fixes
    row = replace(row, fix=next(iter(fixes), None))
    if len(row.owners) <= 1:
        return row
    helpful = next((fix for fix in fixes if fix.is_simulated or fix.repairs_cause), None)
    if helpful is None or not helpful.is_simulated:
        return row
    pods = pods_of_row(row, replays.snapshot)
    if not pods:
        return row
    return replace(
        row,
        fix_for_all=for_all_workloads(helpful, pods, replays.for_pod(pods[0]).outcome_simulator),
    )


def _needs_its_row(row: OverviewRow) -> bool:
    """Return whether the full answer for one workload would hide part of the row's problem.

    That is so in an outage, and if several workloads compete for room or preempt other pods.
    """
    if row.incident is not None and row.incident.kind.is_outage:
        return True
    shortages = filter(None, (explanation.room_shortage for explanation in row.explanations))
    fit_only_alone = row.placed_count is not None
    affect_others = fit_only_alone or any(shortage.preempts for shortage in shortages)
    return affect_others and len(row.owners) > 1


def _has_answer(row: OverviewRow, replays: AllReplays) -> bool:
    """Return whether `answer_for` works for the row. A Volcano pod has another kind of report."""
    pod = replays.snapshot.get(Pod, row.target)
    return pod is None or not replays.for_pod(pod).is_batch


def _report_with_full_answer(
    parts: WhyParts,
    row: OverviewRow,
    notes: tuple[Row, ...],
    replays: AllReplays,
    answer_for: AnswerFor,
) -> WhyReport:
    """Return the report whose only row is `row`, with the full answer for its first workload."""
    snapshot = replays.snapshot
    pods = pods_of_row(row, snapshot)
    workload_pods = [pod for pod in pods if top_workload(pod, snapshot) == row.owners[0]]
    # If the workload has several Pending pods, ask about the workload, and else about its pod.
    targets = [row.target]
    if len(workload_pods) > 1:
        first_pod = workload_pods[0]
        if controller := top_controller_of(first_pod, snapshot):
            targets.insert(0, f"{controller.kind.lower()}/{first_pod.namespace}/{controller.name}")
    notes_of_answer = notes
    if len(row.owners) > 1:
        text = _describe_other_workloads(parts, row, len(pods) - len(workload_pods))
        notes_of_answer = (Row(Label.NOTE, text), *notes)

    def for_whole_row(own_parts: WhyParts) -> WhyParts:
        if len(row.owners) == 1:
            return own_parts
        return with_fixes_for_row(own_parts, row, replays, lambda key: answer_for(key, (), None))

    effects = replays.setup.what_if_effects
    for target in targets:
        try:
            full_answer = answer_for(target, notes_of_answer, for_whole_row)
        except KschedxError:  # the snapshot may lack the workload
            continue
        row_with_fix = replace(row, target=target, fix=full_answer.first_fix)
        parts_with_fixes = _with_fixes_of(full_answer, parts)
        return why_report(parts_with_fixes, (row_with_fix,), notes, effects, full_answer)
    return why_report(parts, (row,), notes, effects)


def _with_fixes_of(full_answer: WhyReport, parts: WhyParts) -> WhyParts:
    """Return the parts with the fixes that the full answer has for the same pods."""
    fixes_by_pod = {
        explanation.pod.key: explanation.fixes for explanation in full_answer.explanations
    }
    keys = (explanation.pod.key for explanation in parts.explanations)
    return parts.with_fixes({key: PodFixes(fixes_by_pod.get(key)) for key in keys})


def _describe_other_workloads(parts: WhyParts, row: OverviewRow, pod_count: int) -> str:
    """Return a note that the row's other workloads, with `pod_count` pods, are affected too."""
    other_owners = row.owners[1:]
    subject = join_few_names(row.workloads[1:])
    # A pod without a controller is named as its own workload, so such pods need no count.
    if pod_count and any(owner.kind != BARE_POD for owner in other_owners):
        subject = f"{format_count(pod_count, 'more pod')} of {subject}"
    count = pod_count or len(other_owners)
    explanations = parts.explanations
    if explanations and all(explanation.lacks_status for explanation in explanations):
        return f"{subject} {inflect(count, 'has', 'have')} no status either"
    return f"{subject} {inflect(count, 'waits', 'wait')} for the same reason"
