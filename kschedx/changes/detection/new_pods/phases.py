"""Puts the facts about the new pods of one apply into a `ChangeResult`, for the detectors.

That serves for the manifests as a whole, and also for a "phase": a part that a tool applies and
awaits on its own, such as a group of Helm hooks or one stage of an Argo Workflow.
"""

from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.verdicts.risk import Issue


def assess_new_pods(analysis: NewPodAnalysis) -> ChangeResult:
    """Return the result for the new pods only, without the rollouts and what follows them."""
    applied = analysis.applied
    return ChangeResult(
        options=AssessmentOptions(looks_ahead=False),
        detect=find_issues,
        runs=[applied],
        effects=(),
        pods_outside_runs=analysis.new_pods,
        resource_changes=applied.plan.resource_changes,
        unknown_field_clauses=tuple(applied.plan.unknown_field_clauses),
        kueue=analysis.kueue,
        volcano_jobs=analysis.volcano_jobs,
    )


def issues_of_phase(phase: ApplyPlan, analysis: NewPodAnalysis) -> list[Issue]:
    """Simulate a phase as an apply of its own, and return the issues of its workloads.

    `analysis` is that of all manifests. Only its control plane and its options are used.
    """
    applied = ManifestApply.of(phase, analysis.applied.control_plane).simulate()
    issues = assess_new_pods(NewPodAnalysis(applied, analysis.options)).issues
    names = {target.shown_name for target in phase.targets}
    return [issue for issue in issues if issue.origin and issue.origin.object in names]
