"""The fixes for a script: its corrections, and then those of the search."""

import json
from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import Any, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.pipeline import AdviceProblem, ManualProblem, advise
from kschedx.advice.problems.change_fixes import ChangeFixes
from kschedx.advice.problems.corrected import CorrectedProblem
from kschedx.advice.problems.origin import problem_for_author
from kschedx.advice.problems.origin_search import OriginSearch
from kschedx.advice.problems.risk import RiskProblem
from kschedx.advice.remedies.corrections.blame import CorrectableChange
from kschedx.advice.remedies.corrections.change_parts import script_parts
from kschedx.advice.remedies.corrections.corrected import Corrected
from kschedx.advice.remedies.corrections.refused_fields import as_one_fix, refusals_with_fixes
from kschedx.advice.remedies.corrections.search import corrections_for, may_be_corrected
from kschedx.advice.remedies.corrections.wording import blame_rows
from kschedx.advice.remedies.manifest_steps import steps_for
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ManifestChange, plan_apply
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.detectors.namespaces import is_namespace_loss
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import origin_of
from kschedx.model.api.field_paths import with_field
from kschedx.model.snapshot.files.manifests import parse_manifests
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.write import Write

_QUICK: Final = {"order": "worst", "new_pods": False}


def script_fixes(result: ChangeResult, run: SimulatedScript, *, wants_all: bool) -> ChangeFixes:
    """Return the fixes for the worst risk of a script, and the part that is to blame for it."""
    script = run.scenario.with_step(ends_with=None)
    options = replace(result.options, undo=False, explains=0)

    def reassess(corrections: Sequence[FieldCorrection], in_all_orders: bool) -> ChangeResult:  # noqa: FBT001
        scenario = script.with_step(corrections=corrections)
        return assess(scenario, options if in_all_orders else replace(options, **_QUICK))

    change = CorrectableChange(result, script_parts(run), reassess)
    issues = result.assessment.issues
    worst = [each for each in issues if may_be_corrected(each)][:1]
    if worst and is_namespace_loss(worst[0]):
        keeping = (replace(each, keeps_purpose=True) for each in steps_for(origin_of(worst[0])))
        corrected = Corrected(first=tuple(keeping))
    else:
        corrected = corrections_for(change, worst[0]) if worst else Corrected()
    corrected = _with_workarounds(corrected, run)
    problem: AdviceProblem = ManualProblem(())
    if result.assessment.risks:
        problem = replace(RiskProblem.of_change(result, wants_all=wants_all), of_origin=_of_origin)
    problem = CorrectedProblem(problem, corrected)
    if all(command.program == "helm" for command in run.commands if command.may_change):
        from kschedx.advice.problems.helm_values import HelmProblem

        problem = HelmProblem(problem, next(iter(worst), issues[0]), result, run, corrected)
    named = result.assessment.leading_risk.workload if result.assessment.risks else None
    return replace(
        ChangeFixes.of(advise(problem)),
        blamed=corrected.blamed,
        rows=tuple(blame_rows(corrected.blamed, named, has_lines=run.has_lines)),
    )


def _of_origin(origin: RiskOrigin) -> AdviceProblem:
    return problem_for_author(origin, OriginSearch())


def _with_workarounds(corrected: Corrected, run: SimulatedScript) -> Corrected:
    """Add the steps that make the change as it is written, unless it has a slip."""
    if corrected.is_slip:
        return corrected
    ways = (replace(each, keeps_purpose=True) for each in _workarounds(run))
    return replace(corrected, first=(*ways, *corrected.first))


def _workarounds(run: SimulatedScript) -> Iterator[Candidate]:
    """Yield one fix with the ways that `check` finds for the first refused command's manifests."""
    end = next((each for each in run.ends if each.request.refused), None)
    if end is None or not any(r.has_workaround for w in end.request.refused for r in w.refusals):
        return
    items = [_manifest(write) for write in end.request.sent if not write.is_deletion]
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items}, default=str)
    plane = run.scenario.control_plane
    is_first = not any(each.changes for each in takewhile(lambda each: each is not end, run.ends))
    cluster = run.scenario.snapshot if is_first else run.result.snapshot
    try:
        plan = plan_apply(ManifestChange(parse_manifests(text), prune=False), cluster, plane.server)
    except KschedxError:  # a value has a wrong type, which has to be corrected first
        return
    found = refusals_with_fixes(plan, plane)
    ways = {name: fix for name, refused, fix in found if fix and refused.has_workaround}
    working = [fix for fix in ways.values() if fix.remedy_kind is not RemedyKind.ROLLBACK]
    if working:
        names = [name for name, fix in ways.items() if fix in working]
        yield as_one_fix(working, names, is_whole=len(working) == len(ways))


def _manifest(write: Write) -> dict[str, Any]:
    """Return the object as it is sent, with the namespace that the command gives it."""
    stated = (write.named and write.named.manifest) or write.after or {}
    return dict(with_field(stated, ("metadata", "namespace"), write.name.namespace or None))
