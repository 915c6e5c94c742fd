"""Checks each stage of a run, such as a Workflow, alone, after the other manifests are applied."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.check.findings import Finding
from kschedx.check.hooks import check_alone
from kschedx.check.resource_change import PlannedStage, ResourceChange
from kschedx.check.rules.not_checked import NotChecked
from kschedx.check.rules.rule import CheckContext
from kschedx.check.rules.table import is_error
from kschedx.check.rules.unschedulable import Unschedulable
from kschedx.rows.row import Label, Row
from kschedx.snapshot.files.manifests import Manifests
from kschedx.snapshot.snapshot import Snapshot


def check_runs(context: CheckContext) -> Iterator[Finding]:
    """Yield the findings about the stages of all runs in the manifests."""
    for change in context.applied.delivery.resources:
        found = (finding for stage in change.stages for finding in _check_stage(context, stage))
        # A template may be called with several placements.
        yield from {finding.key: finding for finding in found}.values()


def _check_stage(context: CheckContext, planned: PlannedStage) -> Iterator[Finding]:
    stage, findings = planned.stage, _findings(context, planned.change)
    errors = list(filter(is_error, findings))
    if errors and planned.best_case is not None:
        best = _findings(context, planned.best_case)
        if certain := [
            candidate
            for candidate in best
            if candidate.rule == Unschedulable.code or candidate in errors
        ]:
            yield from certain
            return
    for finding in findings:
        subject = " of ".join(filter(None, (stage.name, str(finding.object))))
        finding = replace(finding, about=f"{stage.name} {finding.about}".strip())
        if stage.doubt and is_error(finding):
            verb = "get no node" if finding.rule == Unschedulable.code else "not get its pods"
            yield replace(
                finding,
                rule=NotChecked.code,
                headline=f"{subject} may {verb}",
                rows=(*(row.as_detail() for row in finding.rows), Row(Label.UNSURE, stage.doubt)),
                about=f"{finding.about} {finding.rule}".strip(),
                fixes=(),
                cause=(),
            )
        elif stage.name and finding.rule == Unschedulable.code:
            yield replace(finding, headline=f"{subject} would not get a node", cause=())
        elif stage.name:
            yield replace(finding, headline=f"in {stage.name}, {finding.headline}", cause=())
        else:
            yield finding


def _findings(context: CheckContext, change: ResourceChange) -> list[Finding]:
    assert change.target is not None
    start = context.applied.rolled_out.after
    findings = check_alone(context, start, Manifests(Snapshot()), change)
    return [
        replace(finding, suspects=change.translate(finding.suspects, ()))
        for finding in findings
        if finding.object == change.shown
    ]
