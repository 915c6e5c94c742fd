"""Adds context to the diagnosis in an answer of `kschedx why`.

A "row" is one labelled fact of the answer, such as "Note: 2 more pods are not created". The
diagnosis has the rows on the main cause. Those from this module are on the workload itself, on its
other pods, and on why the answer may be wrong. A row with `is_detail` needs --details.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.commands.run_rows import command_rows, is_one_line
from kschedx.advice.fixes import Fixes
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.diagnosis.situation import FITS_NO_NODE
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.workloads.ownership import pod_owner_kind
from kschedx.output.reports.cards.overview import fix_rows
from kschedx.output.reports.explanation import ExplainedWorkload
from kschedx.output.reports.why import WhyReport
from kschedx.rows.row import Label, Row

_CODES_ABOUT_PODS: Final = ("has-pending-pods", "pods-not-ready", "rollout-held")
"""The codes of a workload's diagnoses that add little to the diagnoses of its Pending pods."""


def workload_rows(report: WhyReport) -> Iterator[Row]:
    """Yield the rows on the workload itself, such as why some of its pods are not created."""
    yield from (Row(Label.NOTE, text) for text in report.on_cron_job)
    workload = report.shown_workload
    if workload is None:
        return
    if report.pod_count:
        # The Pending pods are the main subject, so the workload's problem is told in short.
        yield from _short_cause_rows(workload)
        yield from _short_fix_rows(workload, report)
    else:
        yield from workload.diagnosis.rows
        if workload.remark:
            yield Row(Label.WHY, workload.remark)
    if rejected_groups := report.unreplaced_rejected_pods:  # pods that a kubelet has rejected
        group = rejected_groups[0]
        yield Row(
            Label.FOUND,
            f"{format_count(len(group.pods), 'pod')} failed on {join_few_names(group.nodes)} "
            f"with {group.error or 'Unknown'}: for the fix, ask about {group.pods[0]}",
        )


def _short_cause_rows(workload: ExplainedWorkload) -> Iterator[Row]:
    """Yield at most one row on what is wrong with a workload, apart from its Pending pods."""
    diagnosis = workload.diagnosis
    if workload.missing:
        pods = format_count(workload.missing, "more pod")
        verb = inflect(workload.missing, "is", "are")
        # The label Then is for what still blocks once the main cause is gone, as a refusal does.
        label = Label.THEN if isinstance(workload.main_cause, CreationRefusal) else Label.NOTE
        yield Row(label, f"{pods} {verb} not created: {diagnosis.reason}")
    elif workload.is_fault or diagnosis.code not in _CODES_ABOUT_PODS:
        yield Row(Label.WHY, diagnosis.reason)


def _short_fix_rows(workload: ExplainedWorkload, report: WhyReport) -> Iterator[Row]:
    """Yield the workload's own first fix, with its command or with the option that prints it."""
    if _deletes_waiting_jobs(report) or not workload.fixes.items:
        return
    fix = workload.fixes.items[0]
    # Read-only commands have a heading, "To confirm:", unless the fix itself changes nothing.
    only_reads = fix.confirm_commands and not fix.confirm_heading
    if not only_reads:
        yield from fix_rows(fix)
    if report.creation_fixes is None:  # the fix has no number in the report
        return
    if is_one_line(fix.rows) and len(fix.steps) == 1:
        yield from (*fix.steps[0].hints, *command_rows(fix.steps))
    elif fix.commands:
        number = report.numbers_of_fixes(Fixes((fix,)))[0]
        yield Row(Label.FIX, f"for the command, add --fix {number}")


def _deletes_waiting_jobs(report: WhyReport) -> bool:
    """Return whether a fix for the Pending pods of a CronJob also deletes its waiting Jobs."""
    featured = report.featured_explanation
    if featured is None or not featured.fixes:
        return False
    steps = (step for fix in featured.fixes.items for step in fix.steps)
    targets = (step.target for step in steps if step.command and step.target)
    return any(pod_owner_kind(target.kind).runs_on_schedule for target in targets)


def other_pod_rows(report: WhyReport) -> Iterator[Row]:
    """Yield the rows on pods that wait like the one asked about, and on left-over Failed pods.

    A Failed pod is left over if a kubelet has rejected it, and its workload has all the pods it
    wants.
    """
    # `alike_count` includes the pod asked about. With `stands_for_workload`, the verdict has it.
    other_count = report.alike_count - 1
    if other_count > 0 and not report.stands_for_workload:
        first = report.explanations[0]
        pods = f"{format_count(other_count, 'more pod')} of {first.owners[0]}"
        if first.lacks_status:
            text = f"{pods} {inflect(other_count, 'has', 'have')} no status either"
        else:
            text = f"{pods} {inflect(other_count, 'waits', 'wait')} for the same reason"
        yield Row(Label.NOTE, text, is_detail=first.situation not in FITS_NO_NODE)
    if leftover_groups := [group for group in report.rejected if group.leftover]:
        count = sum(len(group.pods) for group in leftover_groups)
        owners = list(dict.fromkeys(name for group in leftover_groups for name in group.workloads))
        errors = join_few_names([group.error or "Unknown" for group in leftover_groups])
        yield Row(
            Label.FOUND,
            f"{format_count(count, 'Failed pod')} of {join_few_names(owners)}, only left over: "
            f"a kubelet rejected {inflect(count, 'it', 'them')} with {errors}",
            is_detail=report.finding,  # beside a real problem, leftovers need --details
        )


def doubt_rows(report: WhyReport) -> Iterator[Row]:
    """Yield why the answer may be wrong, as when the cluster's scheduler reported otherwise."""
    featured = report.featured_explanation
    if featured is not None:
        yield from featured.doubt_rows()
    # A message that has the same reasons in other words does not count as a difference.
    differing_count = sum(
        explanation.agreements.get(AgreementStatus.DIFFERS, 0) - explanation.reworded_count
        for explanation in report.explanations
    )
    is_reported_above = featured and featured.differs_from_scheduler
    if differing_count and not is_reported_above:
        pods = format_count(differing_count, "pod")
        yield Row(
            Label.UNSURE, f"for {pods}, the scheduler's last message differs from this replay"
        )
    for explanation in report.explanations:
        yield from explanation.ignored_field_rows()
