"""Tests each stage of a run, such as a Workflow, alone, after the other manifests are applied."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.phases import phase_of_stage
from kschedx.changes.deploy.operated.resource_change import PlannedStage, ResourceChange
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.phases import issues_of_phase
from kschedx.changes.verdicts.risk import Doubt, Issue, RiskTopic, origin_of, restated
from kschedx.diagnosis.rows.row import Label, Row

_STOPPING: Final = {
    RiskTopic.NO_NODE: "unschedulable",
    RiskTopic.POD_REFUSED: "not-created",
    RiskTopic.CANNOT_START: "never-starts",
    RiskTopic.NOT_ADMITTED: "never-admitted",
    RiskTopic.UNUSABLE_CLAIM: "claim-unusable",
}
"""What stops a stage, each with the word by which baselines know a doubt about it."""


def stage_issues(analysis: NewPodAnalysis) -> Iterator[Issue]:
    """Yield the risks and doubts of the stages of all runs in the manifests."""
    for change in analysis.applied.plan.resources:
        found = (each for stage in change.stages for each in _of_stage(analysis, stage))
        # A template may be called with several placements.
        yield from {(each.topic, origin_of(each).about): each for each in found}.values()


def _of_stage(analysis: NewPodAnalysis, planned: PlannedStage) -> Iterator[Issue]:
    stage = planned.stage
    issues = _of_pods(analysis, planned.change)
    stopping = [each for each in issues if each.topic in _STOPPING]
    if stopping and planned.best_case is not None:
        best = _of_pods(analysis, planned.best_case)
        if certain := [
            each for each in best if each.topic is RiskTopic.NO_NODE or each in stopping
        ]:
            yield from certain
            return
    for issue in issues:
        origin = replace(origin_of(issue), about=f"{stage.name} {origin_of(issue).about}".strip())
        subject = " of ".join(filter(None, (stage.name, str(origin.object))))
        lacks_node = issue.topic is RiskTopic.NO_NODE
        if stage.doubt and issue in stopping:
            origin = replace(
                origin,
                headline=f"{subject} may {'get no node' if lacks_node else 'not get its pods'}",
                rows=(*(row.as_detail() for row in origin.rows), Row(Label.UNSURE, stage.doubt)),
                about=f"{origin.about} {_STOPPING[issue.topic]}".strip(),
                facts=None,
                cause=(),
            )
            yield Doubt.of(origin)
        elif stage.name:
            in_stage = f"in {stage.name}, {origin.headline}"
            headline = f"{subject} would not get a node" if lacks_node else in_stage
            yield issue.with_origin(replace(origin, headline=headline, cause=()))
        else:
            yield issue


def _of_pods(analysis: NewPodAnalysis, change: ResourceChange) -> list[Issue]:
    applied = analysis.applied
    phase = phase_of_stage(change, applied.plan, applied.rolled_out.after)
    return [
        restated(each, suspects=change.translate(origin_of(each).suspects, ()))
        for each in issues_of_phase(phase, analysis)
    ]
