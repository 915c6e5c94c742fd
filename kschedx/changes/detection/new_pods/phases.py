"""The result for the new pods alone: of manifests, of a group of hooks, or of a run's stage."""

from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.failed_starts import new_start_obstacles
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.not_created import refused_pods
from kschedx.changes.detection.new_pods.preemption import preempting_pods
from kschedx.changes.detection.new_pods.unknowns import doubts_about_pods
from kschedx.changes.detection.new_pods.unplaced import unplaced_pods, unstartable_pods
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.scenarios.rollout.analysis import has_invalid_template
from kschedx.changes.verdicts.risk import Issue


def result_of_pods(analysis: NewPodAnalysis) -> ChangeResult:
    """Return what keeps new pods from being created, placed or started, and whom they evict."""
    applied = analysis.applied
    as_it_stands = analysis.options.as_it_stands
    starts = new_start_obstacles(
        applied.targets, applied.start_obstacles, as_it_stands=as_it_stands
    )
    invalid = {t.shown for t in applied.targets if t.rollable and has_invalid_template(t.rollable)}
    refused = list(refused_pods(analysis))
    return ChangeResult(
        AssessmentOptions(looks_ahead=False),
        find_issues,
        [applied],
        (),
        start_obstacles=tuple(starts),
        refusals=[each for each in refused if each[1].object in invalid],
        obstacles=(
            *(each for each in refused if each[1].object not in invalid),
            *unplaced_pods(analysis),
            *unstartable_pods(analysis),
        ),
        preemptions=tuple(preempting_pods(analysis)),
        unknowns=tuple(doubts_about_pods(analysis)),
        placement=applied.for_new_pods.result,
    )


def issues_of_phase(phase: ApplyPlan, analysis: NewPodAnalysis) -> list[Issue]:
    """Apply a group of hooks or a stage as a change of its own, and return its pods' issues."""
    applied = ManifestApply.of(phase, analysis.applied.control_plane).simulate()
    found = result_of_pods(NewPodAnalysis(applied, analysis.options)).issues
    names = {target.shown for target in phase.targets}
    return [each for each in found if each.origin and each.origin.object in names]
