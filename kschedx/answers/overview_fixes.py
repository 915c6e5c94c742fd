"""Gives an overview its fixes: fix 1 in the most urgent rows, and all for an only cause."""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

from kschedx.advice.problems.shared_pods import MAX_PODS_TO_SIMULATE, for_all_workloads
from kschedx.answers.overview_remedies import pods_of_row
from kschedx.answers.replay import AllReplays
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.base.work import SearchKind, all_or_nothing
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import top_controller_of
from kschedx.model.cluster.pod_workload import BARE_POD, top_workload
from kschedx.model.cluster.references import ObjectName
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import WhyReport

AnswerFor = Callable[[str], WhyReport]
"""The function that answers `why` for a target, with fixes."""
_URGENT_ROWS: Final = 3


def with_fixes(report: WhyReport, replays: AllReplays, answer_for: AnswerFor) -> WhyReport:
    """Return the overview with its fixes. No field that it has already changes its meaning."""
    first, *others = report.overview
    is_only_cause = not (others or report.names_namespace) and _has_answer(first, replays)
    if is_only_cause and not _needs_its_row(first) and (report.explanations or report.finding):
        return _with_full_answer(report, replays, answer_for)
    if len(replays.snapshot.all(Pod)) > MAX_PODS_TO_SIMULATE:
        return report
    rows = list(report.overview)
    too_costly = set[ObjectName]()
    # A single further row has room for its fix too.
    for place, row in enumerate(rows[:_URGENT_ROWS] if rows[_URGENT_ROWS + 1 :] else rows):
        # A remedy counts the pods of all the row's workloads.
        has_remedy = row.forecast is not None or row.fix_for_all is not None
        if (has_remedy and row.owners[1:]) or not _has_answer(row, replays):
            continue
        if too_costly.intersection(row.owners[:1]):
            continue
        fixed = row
        with all_or_nothing(SearchKind.FIXES_OF_OVERVIEW) as search, suppress(KschedxError):
            fixed = _with_fix(row, answer_for(row.target), replays)
        if search.ran_out:  # the full answer may begin with another fix
            too_costly.update(row.owners[:1])
        else:
            rows[place] = fixed
    return replace(report, overview=tuple(rows))


def _with_fix(row: OverviewRow, full: WhyReport, replays: AllReplays) -> OverviewRow:
    """Add fix 1 of the first workload, and for several workloads its first fix that helps."""
    # The workload may also have Pending pods, whose fixes come first and belong to another row.
    own = full.creation_fixes if row.faulty and not row.explanations else None
    fixes = own.items if own and own.items else full.numbered_fixes
    row = replace(row, fix=next(iter(fixes), None))
    helping = (fix for fix in fixes if fix.replayed or fix.repairs_cause)
    fix = next(helping, None) if row.owners[1:] else None
    if fix is None or not fix.replayed or not (pods := pods_of_row(row, replays.snapshot)):
        return row
    return replace(row, fix_for_all=for_all_workloads(fix, pods, replays.of(pods[0]).outcomes))


def _needs_its_row(row: OverviewRow) -> bool:
    """Return whether one workload's answer would hide an outage, victims or a lack of room."""
    if row.incident is not None and row.incident.kind.is_outage:
        return True
    lacks = filter(None, (each.lacking_room for each in row.explanations))
    is_shared = row.placed_count is not None or any(lack.preempts for lack in lacks)
    return is_shared and len(row.owners) > 1


def _has_answer(row: OverviewRow, replays: AllReplays) -> bool:
    """Return whether `why` answers for the row's target. A gang of Volcano has its own report."""
    pod = replays.snapshot.get(Pod, row.target)
    return pod is None or not replays.of(pod).is_batch


def _with_full_answer(report: WhyReport, replays: AllReplays, answer_for: AnswerFor) -> WhyReport:
    (row,), snapshot = report.overview, replays.snapshot
    pods = pods_of_row(row, snapshot)
    own = [pod for pod in pods if top_workload(pod, snapshot) == row.owners[0]]
    top = top_controller_of(own[0], snapshot) if own[1:] else None
    workload = [f"{top.kind.lower()}/{own[0].namespace}/{top.name}"] if top else []
    for target in (*workload, row.target):
        with suppress(KschedxError):  # the snapshot may lack the workload
            return _merged(report, answer_for(target), target, len(pods) - len(own))
    return report


def _merged(report: WhyReport, full: WhyReport, target: str, other_pods: int) -> WhyReport:
    """Return the overview with the full answer, whose fixes its own explanations get too."""
    (row,), notes = report.overview, (*report.note_rows, *full.note_rows)
    if others := row.owners[1:]:
        # A pod without a controller is named as its own workload.
        is_counted = other_pods and any(owner.kind != BARE_POD for owner in others)
        who = f"{format_count(other_pods, 'more pod')} of " if is_counted else ""
        count = other_pods or len(others)
        names = join_few_names(row.workloads[1:])
        if report.explanations and all(each.lacks_status for each in report.explanations):
            text = f"{who}{names} {inflect(count, 'has', 'have')} no status either"
        else:
            text = f"{who}{names} {inflect(count, 'waits', 'wait')} for the same reason"
        notes = Row(Label.NOTE, text), *notes
    fixes = {each.pod.key: each.fixes for each in full.explanations}
    return replace(
        report,
        overview=(replace(row, target=target, fix=full.first_fix),),
        explanations=tuple(replace(e, fixes=fixes.get(e.pod.key)) for e in report.explanations),
        also_reported=full.also_reported,
        full_answer=replace(full, note_rows=tuple(dict.fromkeys(notes))),
    )
