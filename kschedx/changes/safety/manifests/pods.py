"""The risks and doubts of the new pods that manifests, hooks or the stages of a run create."""

from collections.abc import Iterator

from kschedx.changes.deploy.gitops.applying import Applying
from kschedx.changes.deploy.gitops.delivery import Delivery
from kschedx.changes.risks.risk import Concern
from kschedx.changes.safety.manifests.context import ManifestAnalysis
from kschedx.changes.safety.manifests.doubts import doubts_about_pods, fields_without_effect
from kschedx.changes.safety.manifests.located import origin_of
from kschedx.changes.safety.manifests.never_starts import unstartable_pods
from kschedx.changes.safety.manifests.not_created import refused_pods
from kschedx.changes.safety.manifests.preemption import preempting_pods
from kschedx.changes.safety.manifests.unplaced import unplaced_pods


def concerns_about_pods(analysis: ManifestAnalysis) -> Iterator[Concern]:
    """Yield what keeps new pods from being created, placed or started, and whom they evict."""
    yield from refused_pods(analysis)
    yield from unplaced_pods(analysis)
    yield from unstartable_pods(analysis)
    yield from preempting_pods(analysis)
    yield from fields_without_effect(analysis.new_pods.applied)
    yield from doubts_about_pods(analysis)


def concerns_of_phase(phase: Delivery, analysis: ManifestAnalysis) -> list[Concern]:
    """Apply a group of hooks or a stage as a change of its own, and return those of its pods."""
    applied = Applying.of(phase, analysis.applied.control_plane).simulate()
    found = concerns_about_pods(ManifestAnalysis(applied, analysis.depth))
    names = {target.shown for target in phase.targets}
    return [each for each in found if origin_of(each).object in names]
