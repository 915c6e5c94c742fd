"""Collects what happens to the new pods of one apply, for the detectors of risks.

The modules of this folder each answer one question about those pods, and `assess_new_pods` puts
their answers into a `ChangeResult`. It serves for the manifests as a whole, and also for a "phase":
a part that a tool applies and awaits on its own, such as a group of Helm hooks or one stage of an
Argo Workflow.
"""

from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.failed_starts import new_start_obstacles
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.not_created import refused_pods
from kschedx.changes.detection.new_pods.preemption import preempting_pods
from kschedx.changes.detection.new_pods.unknowns import doubts_about_pods
from kschedx.changes.detection.new_pods.unplaced import unplaced_pods, unstartable_pods
from kschedx.changes.detection.refusals.fields import problems_with_fault
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.verdicts.risk import Issue
from kschedx.model.api.validation import ValidationFault


def assess_new_pods(analysis: NewPodAnalysis) -> ChangeResult:
    """Return what keeps new pods from being created, placed or started, and whom they evict."""
    applied = analysis.applied
    as_it_stands = analysis.options.reports_existing_problems
    start_obstacles = new_start_obstacles(
        applied.targets, applied.start_obstacles, as_it_stands=as_it_stands
    )
    # With an invalid template, the API server refuses the workload itself ("Refused"). Otherwise
    # it stores the workload, and refuses only its pods ("Stuck").
    invalid = {name for name, _ in problems_with_fault(applied.plan, ValidationFault.RESOURCES)}
    invalid &= {target.shown_name for target in applied.targets if target.rollable}
    refused = list(refused_pods(analysis))
    refused_workloads = [(topic, origin) for topic, origin in refused if origin.object in invalid]
    refused_only_pods = [
        (topic, origin) for topic, origin in refused if origin.object not in invalid
    ]
    return ChangeResult(
        options=AssessmentOptions(looks_ahead=False),
        detect=find_issues,
        runs=[applied],
        effects=(),
        start_obstacles=tuple(start_obstacles),
        refusals=refused_workloads,
        obstacles=(*refused_only_pods, *unplaced_pods(analysis), *unstartable_pods(analysis)),
        preemptions=tuple(preempting_pods(analysis)),
        manifest_doubts=tuple(doubts_about_pods(analysis)),
        separate_placement_result=applied.for_new_pods.result,
    )


def issues_of_phase(phase: ApplyPlan, analysis: NewPodAnalysis) -> list[Issue]:
    """Simulate a phase as an apply of its own, and return the issues of its workloads.

    `analysis` is that of all manifests. Only its control plane and its options are used.
    """
    applied = ManifestApply.of(phase, analysis.applied.control_plane).simulate()
    issues = assess_new_pods(NewPodAnalysis(applied, analysis.options)).issues
    names = {target.shown_name for target in phase.targets}
    return [issue for issue in issues if issue.origin and issue.origin.object in names]
