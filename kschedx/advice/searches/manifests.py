"""Finds the mistaken field behind each issue that `kschedx check` reports for manifests.

If a new pod gets no node because its nodeSelector is misspelled, a search tries corrections of the
changed fields, and checks all manifests again with each. A correction that removes the issue
becomes a fix. Its field is added to the issue's origin (the object that causes the issue, with the
fields that may be at fault), so that the report points to the right line.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.corrections.at_fault import FaultLocation
from kschedx.advice.remedies.corrections.blame import CorrectableChange, is_issue_gone
from kschedx.advice.remedies.corrections.change_parts import ChangePart, parts_of
from kschedx.advice.remedies.corrections.corrected import CorrectionResult
from kschedx.advice.remedies.corrections.object_patches import (
    ObjectPatch,
    patches_of,
    send_patches,
)
from kschedx.advice.remedies.corrections.repairs import untested_repairs
from kschedx.advice.remedies.corrections.search import corrections_for, may_be_corrected
from kschedx.base.nested_values import resolve_path_keys
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.detection.manifests import assess_manifests
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, SuspectField
from kschedx.changes.verdicts.repairs import repairs_of
from kschedx.changes.verdicts.risk import Issue, RiskTopic
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.server import Server

_MAX_TRIALS: Final = 8
"""No further search begins after this many trials, as each checks all manifests again.

One search serves all objects with the same mistake.
"""


def with_corrected_origins(
    result: ChangeResult, plan: ApplyPlan, issues: Sequence[Issue]
) -> list[tuple[Issue, CorrectionResult | None]]:
    """Return each issue with the corrections of its mistake; with None if none were found.

    An issue that has corrections is returned with the corrected field as its first suspect.
    """
    control_plane = result.worst_run.scenario.control_plane
    options = replace(result.options, simulates_rollback=False, lists_obstacles=False)

    def assess_plan(changed: ApplyPlan) -> ChangeResult:
        applied = ManifestApply.of(changed, control_plane).simulate()
        return assess_manifests(NewPodAnalysis(applied, options))

    def reassess(
        corrections: Sequence[FieldCorrection],
        patches: Sequence[ObjectPatch],
        _: bool,  # noqa: FBT001
    ) -> ChangeResult:
        if not patches:
            return assess_plan(plan.corrected(corrections))
        server = Server(plan.before, control_plane.server)
        patch_writes = send_patches(patches, server)
        trial = assess_plan(plan.in_cluster(server.snapshot).corrected(corrections))
        # The patches are part of the change. Otherwise, a link that they break would seem old.
        writes = *trial.options.writes, *patch_writes
        return replace(trial, options=replace(trial.options, before=result.before, writes=writes))

    possible_mistakes = [issue for issue in issues if _may_be_mistake(issue)]
    parts: list[ChangePart] = []
    if possible_mistakes:
        parts = [part for write in plan.writes for part in parts_of(write)]
    change = CorrectableChange(
        result,
        parts,
        reassess,
        reassess_in=lambda cluster: assess_plan(plan.in_cluster(cluster)),
    )

    by_origin_id: dict[int, CorrectionResult] = {}
    for issue in possible_mistakes:
        corrected = _reuse_corrections(by_origin_id.values(), issue, change)
        if corrected is None and len(change.trials) < _MAX_TRIALS:
            corrected = corrections_for(change, issue, only_mistakes=True)
        elif corrected is None:
            corrected = CorrectionResult(mistake_fixes=untested_repairs(issue, result))
        by_origin_id.setdefault(id(issue.origin), corrected)
        if corrected.is_cut_short:
            break  # the limit on the work of all searches is reached
    return [
        _blame_corrected_field(issue, by_origin_id.get(id(issue.origin)), result)
        for issue in issues
    ]


def _reuse_corrections(
    earlier: Iterable[CorrectionResult], issue: Issue, change: CorrectableChange
) -> CorrectionResult | None:
    """Return the corrections of an earlier issue that remove `issue` too; None if none do."""
    for corrected in earlier:
        fixes = corrected.mistake_fixes
        is_related = corrected.is_about(issue) or (corrected.completes_change and repairs_of(issue))
        if fixes and is_related and _removes_issue(fixes[0], issue, change):
            helping = tuple(fix for fix in fixes if _removes_issue(fix, issue, change))
            return replace(corrected, mistake_fixes=helping)
    return None


def _removes_issue(fix: Fix, issue: Issue, change: CorrectableChange) -> bool:
    """Return whether a fix that was found for another issue also removes `issue`."""
    if not isinstance(edit := fix.edits[0], CorrectChange):
        return False
    trial = change.assess_with(edit.corrections, patches_of(edit), in_all_orders=True)
    return is_issue_gone(issue, change.result.assessment, trial.assessment)


def _may_be_mistake(issue: Issue) -> bool:
    """Return whether a wrong value in the manifests could be the cause of the issue."""
    origin = issue.origin
    is_of_this_apply = origin is not None and origin.about != NEXT_ROLLOUT
    # These come from what is in the cluster already, or from another writer of the object.
    has_other_cause = (origin and origin.predates_change) or issue.topic in (
        RiskTopic.ALREADY_FAILING,
        RiskTopic.DELETED_CLAIM,
        RiskTopic.RECREATED_CLAIM,
        RiskTopic.CONFLICT,
    )
    return is_of_this_apply and may_be_corrected(issue) and not has_other_cause


def _blame_corrected_field(
    issue: Issue, corrected: CorrectionResult | None, result: ChangeResult
) -> tuple[Issue, CorrectionResult | None]:
    """Make the corrected field the issue's first suspect, and return it with the corrections."""
    origin = issue.origin
    if not (origin and corrected and corrected.mistake_fixes):
        return issue, None
    suspects = origin.suspect_fields
    # The detector that proposes a repair has pointed at the field to repair.
    if corrected.corrected_parts and not corrected.completes_change:
        # A correction may be for several objects and issues. Prefer a field of this one.
        at_fault = FaultLocation(issue, result)
        suspect_paths = {suspect.path for suspect in suspects}
        part = min(
            corrected.corrected_parts,
            key=lambda part: (
                part.object_name != origin.object,
                not at_fault.is_touched_by(part),
                # `at_fault` does not tell the items of a list apart, such as two containers.
                not part.path or _as_suspect_field(part).path not in suspect_paths,
            ),
        )
        # Each of several obstacles points at its own culprit already.
        risks = (risk for risk in result.assessment.risks if risk.workload == origin.object)
        is_one_of_several = any(len(risk.obstacles) > 1 for risk in risks)
        if (
            part.path
            and part.new_value is not None
            and (at_fault.is_touched_by(part) or not is_one_of_several)
        ):
            suspects = (_as_suspect_field(part), *suspects)
    return replace(issue, origin=replace(origin, suspect_fields=suspects)), corrected


def _as_suspect_field(part: ChangePart) -> SuspectField:
    """Return the place in its manifest of a field that the user has changed."""
    manifest = part.write.requested_object and part.write.requested_object.manifest
    address = resolve_path_keys(manifest, part.path)
    return SuspectField(
        address, object=part.object_name, hides_value=not part.may_show(part.new_value)
    )
