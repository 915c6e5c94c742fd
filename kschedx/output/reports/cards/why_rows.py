"""The rows of `why` beside those of the diagnosis: on the workload, on other pods, and doubts."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.commands.run_rows import command_rows, is_one_line
from kschedx.advice.fix import Fixes
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.explain.reported.agreement import AgreementStatus
from kschedx.diagnosis.explain.situation import FITS_NO_NODE
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.ownership import pod_owner_kind
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.output.reports.cards.overview import fix_rows
from kschedx.output.reports.explanation import ExplainedWorkload
from kschedx.output.reports.why import WhyReport

_ONLY_PODS: Final = ("has-pending-pods", "pods-not-ready", "rollout-held")
"""The diagnoses of a workload that add little to those of its Pending pods, unless it is stuck."""


def workload_rows(report: WhyReport) -> Iterator[Row]:
    """Yield the rows on the workload itself, such as why some of its pods are not created."""
    yield from (Row(Label.NOTE, text) for text in report.on_cron_job)
    if (state := report.shown_workload) is None:
        return
    if report.pod_count:
        yield from _beside_pending_pods(state, report)
    else:
        yield from state.diagnosis.rows
        yield from [Row(Label.WHY, state.remark)] if state.remark else ()
    for group in report.unreplaced[:1]:
        pods = f"{format_count(len(group.pods), 'pod')} failed on {join_few_names(group.nodes)}"
        error = group.error or "Unknown"
        yield Row(Label.FOUND, f"{pods} with {error}: for the fix, ask about {group.pods[0]}")


def _beside_pending_pods(state: ExplainedWorkload, report: WhyReport) -> Iterator[Row]:
    diagnosis = state.diagnosis
    if state.missing:
        more = f"{format_count(state.missing, 'more pod')} {inflect(state.missing, 'is', 'are')}"
        label = Label.THEN if isinstance(state.main_cause, CreationRefusal) else Label.NOTE
        yield Row(label, f"{more} not created: {diagnosis.reason}")
    elif state.is_fault or diagnosis.code not in _ONLY_PODS:
        yield Row(Label.WHY, diagnosis.reason)
    for fix in () if _deletes_waiting_jobs(report) else state.fixes.items[:1]:
        if fix.confirm_heading or not fix.confirm_commands:  # it does more than read
            yield from fix_rows(fix)
        if report.creation_fixes is None:
            continue
        if is_one_line(fix.rows) and len(fix.steps) == 1:
            yield from (*fix.steps[0].hints, *command_rows(fix.steps))
        elif fix.commands:
            yield Row(Label.FIX, f"for the command, add --fix {report.numbers(Fixes((fix,)))[0]}")


def _deletes_waiting_jobs(report: WhyReport) -> bool:
    """Return whether a fix for the Pending pods of a CronJob also deletes its waiting Jobs."""
    fixes = report.featured_explanation.fixes if report.featured_explanation is not None else None
    steps = (step for fix in (fixes.items if fixes else ()) for step in fix.steps)
    targets = (step.target for step in steps if step.command and step.target)
    return any(pod_owner_kind(target.kind).runs_on_schedule for target in targets)


def other_pod_rows(report: WhyReport) -> Iterator[Row]:
    """Yield the rows on pods that wait like the one that was asked about, and on left-over ones."""
    others = report.alike_count - 1
    if others > 0 and not report.stands_for_workload:
        first = report.explanations[0]
        pods = f"{format_count(others, 'more pod')} of {first.owners[0]}"
        if first.lacks_status:
            text = f"{pods} {inflect(others, 'has', 'have')} no status either"
        else:
            text = f"{pods} {inflect(others, 'waits', 'wait')} for the same reason"
        yield Row(Label.NOTE, text, is_detail=first.situation not in FITS_NO_NODE)
    if groups := [group for group in report.rejected if group.leftover]:
        count = sum(len(group.pods) for group in groups)
        owners = list(dict.fromkeys(name for group in groups for name in group.workloads))
        errors = join_few_names([group.error or "Unknown" for group in groups])
        yield Row(
            Label.FOUND,
            f"{format_count(count, 'Failed pod')} of {join_few_names(owners)}, only left over: "
            f"a kubelet rejected {inflect(count, 'it', 'them')} with {errors}",
            is_detail=report.finding,
        )


def doubt_rows(report: WhyReport) -> Iterator[Row]:
    """Yield why the answer may be wrong, as when the cluster's scheduler reported otherwise."""
    featured = report.featured_explanation
    if featured is not None:
        yield from featured.doubts()
    differing = sum(
        each.agreements.get(AgreementStatus.DIFFERS, 0) - each.reworded_count
        for each in report.explanations
    )
    if differing and not (featured and featured.differs):
        pods = format_count(differing, "pod")
        yield Row(
            Label.UNSURE, f"for {pods}, the scheduler's last message differs from this replay"
        )
    for explanation in report.explanations:
        yield from explanation.ignored_fields()
