"""Tests each stage of a run, such as an Argo Workflow, after the other manifests are applied.

A "run" is a custom resource whose pods start one after the other, and a "stage" is a set of its
pods that must fit at the same time, such as one template of a Workflow. Each stage is simulated
alone, because the stages do not compete for room. If the manifest leaves open what a stage's pods
look like, a problem with them is only a doubt.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.phases import phase_of_stage
from kschedx.changes.deploy.operated.resource_change import PlannedStage, ResourceChange
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.phases import issues_of_phase
from kschedx.changes.verdicts.risk import (
    Doubt,
    Issue,
    Risk,
    RiskTopic,
    origin_of,
    subject_of_origin,
    with_origin_fields,
)
from kschedx.rows.row import Label, Row

_STOPPING_TOPICS: Final = frozendict() | {
    RiskTopic.NO_NODE: "unschedulable",
    RiskTopic.POD_REFUSED: "not-created",
    RiskTopic.CANNOT_START: "never-starts",
    RiskTopic.NOT_ADMITTED: "never-admitted",
    RiskTopic.UNUSABLE_CLAIM: "claim-unusable",
}
"""The topics of the issues that stop a stage.

Each has a word that becomes part of the identity of a doubt, by which a baseline file of accepted
findings recognizes it.
"""


def stage_issues(analysis: NewPodAnalysis) -> Iterator[Issue]:
    """Yield the risks and doubts of the stages of all runs in the manifests."""
    for change in analysis.applied.plan.resource_changes:
        # One template may be called with several placements. Keep one issue of each kind for it.
        unique: dict[tuple[RiskTopic, str], Issue] = {}
        for stage in change.stages:
            for issue in _issues_of_stage(analysis, stage):
                unique[issue.topic, origin_of(issue).about] = issue
        yield from unique.values()


def _issues_of_stage(analysis: NewPodAnalysis, planned: PlannedStage) -> Iterator[Issue]:
    """Yield the issues of one stage, reworded so that they name the stage."""
    stage = planned.stage
    issues = _simulate_pods(analysis, planned.change)
    stopping = [issue for issue in issues if issue.topic in _STOPPING_TOPICS]
    if stopping and planned.best_case is not None:
        # A problem is certain if it remains when all that is unknown turns out well.
        in_best_case = _simulate_pods(analysis, planned.best_case)
        certain = [
            issue for issue in in_best_case if issue.topic is RiskTopic.NO_NODE or issue in stopping
        ]
        if certain:
            yield from certain
            return

    for issue in issues:
        # A run with a single stage has no name for it.
        origin = replace(origin_of(issue), about=f"{stage.name} {origin_of(issue).about}".strip())
        subject = f"{stage.name} of {origin.object}" if stage.name else str(origin.object)
        lacks_node = issue.topic is RiskTopic.NO_NODE
        if stage.doubt and issue in stopping:
            origin = replace(
                origin,
                headline=f"{subject} may {'get no node' if lacks_node else 'not get its pods'}",
                rows=(*(row.as_detail() for row in origin.rows), Row(Label.UNSURE, stage.doubt)),
                about=f"{origin.about} {_STOPPING_TOPICS[issue.topic]}".strip(),
                facts=None,
                cause=(),
            )
            yield Doubt.of(origin)
        elif stage.name:
            if lacks_node:
                headline = f"{subject} would not get a node"
            else:
                headline = f"in {stage.name}, {origin.headline}"
            reworded = issue.with_origin(replace(origin, headline=headline, cause=()))
            if isinstance(reworded, Risk):  # another stage can have the same risk
                reworded = replace(reworded, subject=subject_of_origin(issue.topic, origin))
            yield reworded
        else:
            yield issue


def _simulate_pods(analysis: NewPodAnalysis, change: ResourceChange) -> list[Issue]:
    """Create the pods of one stage after all rollouts, and return their issues."""
    applied = analysis.applied
    phase = phase_of_stage(change, applied.plan, applied.with_rollouts.after)
    # The issues blame fields of a pod. The user needs the matching fields of the custom resource.
    return [
        with_origin_fields(
            issue, suspect_fields=change.to_resource_fields(origin_of(issue).suspect_fields, ())
        )
        for issue in issues_of_phase(phase, analysis)
    ]
