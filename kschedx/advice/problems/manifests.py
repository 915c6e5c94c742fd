"""The corrections for the findings of `check`, each with the field that is to blame."""

from collections.abc import Sequence
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.remedies.corrections.blame import CorrectableChange, is_gone
from kschedx.advice.remedies.corrections.change_parts import ChangePart, parts_of
from kschedx.advice.remedies.corrections.corrected import Corrected
from kschedx.advice.remedies.corrections.search import corrections_for, may_be_corrected
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import ManifestApply
from kschedx.changes.detection.manifests import assess_manifests
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, SuspectField
from kschedx.changes.verdicts.risk import Issue, RiskTopic
from kschedx.model.api.field_paths import address_in
from kschedx.replay.apiserver.corrections import FieldCorrection

_MAX_TRIALS: Final = 8
"""No further search begins after so many, as each checks all manifests again.

One search serves all objects with the same mistake.
"""


def with_corrected_origins(
    result: ChangeResult, plan: ApplyPlan, issues: Sequence[Issue]
) -> list[tuple[Issue, Corrected | None]]:
    """Return each issue with the corrections of its mistake, whose field it then blames."""
    plane = result.worst.scenario.control_plane
    options = replace(result.options, undo=False)

    def reassess(corrections: Sequence[FieldCorrection], _: bool) -> ChangeResult:  # noqa: FBT001
        return assess_manifests(
            NewPodAnalysis(ManifestApply.of(plan.corrected(corrections), plane).simulate(), options)
        )

    wanted = [each for each in issues if _may_be_mistake(each)]
    change = CorrectableChange(
        result,
        [part for write in plan.writes if wanted for part in parts_of(write)],
        reassess,
    )
    by_origin: dict[int, Corrected] = {}
    for issue in wanted:
        near = (each for each in by_origin.values() if each.first and each.is_about(issue))
        corrected = next((each for each in near if _removes(each.first[0], issue, change)), None)
        if corrected:
            helping = (fix for fix in corrected.first if _removes(fix, issue, change))
            corrected = replace(corrected, first=tuple(helping))
        elif len(change.trials) < _MAX_TRIALS:
            corrected = corrections_for(change, issue, only_mistakes=True)
        by_origin.setdefault(id(issue.origin), corrected or Corrected())
        if corrected and corrected.is_cut_short:
            break
    return [_with_corrected(each, by_origin.get(id(each.origin))) for each in issues]


def _removes(fix: Candidate, issue: Issue, change: CorrectableChange) -> bool:
    """Return whether the trial of a fix for another issue has removed this one too."""
    if not isinstance(edit := fix.edits[0], CorrectChange):
        return False
    trial = change.trial(edit.corrections, in_all_orders=True)
    return is_gone(issue, change.result.assessment, trial.assessment)


def _may_be_mistake(issue: Issue) -> bool:
    origin = issue.origin
    is_of_change = origin is not None and origin.about != NEXT_ROLLOUT
    of_claims = RiskTopic.DELETED_CLAIM, RiskTopic.RECREATED_CLAIM
    is_old = issue.topic in (RiskTopic.ALREADY_FAILING, *of_claims)
    is_of_other_writer = issue.topic is RiskTopic.CONFLICT
    return is_of_change and may_be_corrected(issue) and not (is_old or is_of_other_writer)


def _with_corrected(issue: Issue, corrected: Corrected | None) -> tuple[Issue, Corrected | None]:
    origin = issue.origin
    if not (origin and corrected and corrected.first):
        return issue, None
    own = sorted(corrected.parts, key=lambda part: part.name != origin.object)
    suspects = (_suspect(part) for part in own[:1] if part.path and part.new is not None)
    changed = replace(origin, suspects=(*suspects, *origin.suspects))
    return replace(issue, origin=changed), corrected


def _suspect(part: ChangePart) -> SuspectField:
    manifest = part.write.named and part.write.named.manifest
    address = address_in(manifest, part.path)
    return SuspectField(address, object=part.name, hides_value=not part.may_show(part.new))
