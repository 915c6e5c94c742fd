"""Finds the fixes for a script of kubectl or helm commands, as `kschedx try` simulates it.

The fixes come from three sources. Corrections mend a mistake in the script itself, such as a
misspelled value. Workarounds are commands after which the API server accepts a change that it has
refused. The usual search (`ChangeSearch`) proposes other edits, such as more nodes.
"""

import json
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from typing import Any, Final

from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import FixSearch, KnownFixes, advise
from kschedx.advice.remedies.corrections.blame import CorrectableChange
from kschedx.advice.remedies.corrections.change_parts import script_parts
from kschedx.advice.remedies.corrections.corrected import CorrectionResult
from kschedx.advice.remedies.corrections.object_patches import ObjectPatch, script_with_patches
from kschedx.advice.remedies.corrections.refused_fields import (
    combine_workarounds,
    refusals_with_fixes,
)
from kschedx.advice.remedies.corrections.search import corrections_for, may_be_corrected
from kschedx.advice.remedies.corrections.wording import blame_rows
from kschedx.advice.remedies.manifest_steps import manual_fixes_for_origin
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.searches.change_fixes import ChangeFixes
from kschedx.advice.searches.corrected import SearchWithCorrections
from kschedx.advice.searches.late_namespace import fixes_for_late_namespaces
from kschedx.advice.searches.origin import search_for_author
from kschedx.advice.searches.origin_cache import OriginCache
from kschedx.advice.searches.risk import ChangeSearch
from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import with_field
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.deploy.manifests.planning import plan_apply
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.detectors.namespaces import is_namespace_loss
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.blamed_part import BlamedPart, in_order_of_obstacles
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Issue, Risk, RiskCode, origin_of
from kschedx.diagnosis.obstacles.wording import culprit_rows
from kschedx.input.files.manifests import parse_manifests
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.write import Deleted, Write, manifests_in
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.searches.deleted_hooks import blame_delete_policy
lazy from kschedx.advice.searches.helm_values import HelmSearch

_QUICK_OPTIONS: Final = frozendict() | {"event_order": "worst", "tests_arriving_pods": False}
"""Options for a cheaper assessment: only the worst order of events, and no unrelated new pods."""


def script_fixes(result: ChangeResult, run: SimulatedScript, *, wants_all: bool) -> ChangeFixes:
    """Return the fixes for the worst risk of a script, and the part that is to blame for it.

    `result` is the script's assessment, and `run` its simulation. `wants_all` says whether to
    search also for the fixes that only --details shows.
    """
    script = run.scenario.with_action(ends_with=None)
    options = replace(
        result.options, simulates_rollback=False, max_explained_losses=0, lists_obstacles=False
    )

    def reassess(
        corrections: Sequence[FieldCorrection],
        patches: Sequence[ObjectPatch],
        in_all_orders: bool,  # noqa: FBT001
    ) -> ChangeResult:
        scenario = script_with_patches(script.with_action(corrections=corrections), patches)
        return assess(scenario, options if in_all_orders else replace(options, **_QUICK_OPTIONS))

    def reassess_in(cluster: Snapshot) -> ChangeResult:
        return assess(replace(script, snapshot=cluster), options)

    change = CorrectableChange(result, script_parts(run), reassess, reassess_in)
    issues = result.assessment.issues
    correctable = [issue for issue in issues if may_be_corrected(issue)]
    corrected = _find_corrections(change, correctable[0]) if correctable else CorrectionResult()
    corrected = _with_workarounds(corrected, run)

    search: FixSearch = KnownFixes(())
    if result.assessment.risks:
        search = replace(
            ChangeSearch.of_change(result, wants_all=wants_all),
            make_origin_search=_search_for_origin,
        )
    search = SearchWithCorrections(search, corrected)
    if by_hooks := _blame_hooks(corrected, run):
        corrected = by_hooks
        search = SearchWithCorrections(KnownFixes(()), corrected)
    elif all(command.program == "helm" for command in run.commands if command.may_change_cluster):
        # Helm would undo a patch, so the fixes must become arguments of the command.
        worst_issue = correctable[0] if correctable else issues[0]
        search = HelmSearch(search, worst_issue, result, run, corrected)

    leading = result.assessment.leading_risk if result.assessment.risks else None
    writes = (write for end in run.command_ends for write in end.request.sent_writes)
    return replace(
        ChangeFixes.of(advise(search)).with_diffs_of(manifests_in(writes)),
        blamed_parts=in_order_of_obstacles(
            corrected.blamed_parts, leading.obstacles if leading else ()
        ),
        blame_rows=tuple(_cause_rows(corrected.blamed_parts, leading, run)),
    )


def _cause_rows(
    blamed: Sequence[BlamedPart], risk: Risk | None, run: SimulatedScript
) -> Iterable[Row]:
    """Return the rows on the parts of the script that are to blame for its leading risk."""
    if risk and risk.code is RiskCode.BROKEN_LINK and not run.has_several_lines:
        return ()  # the risk's own sentence says what the command changes
    obstacles = risk.obstacles if risk else ()
    if len(obstacles) > 1 and any(obstacle.culprit for obstacle in obstacles):
        return ()  # the risk has the rows already: each culprit below its obstacle
    if (
        len({part.short_message for part in blamed}) > 1
        and obstacles
        and obstacles[0].blamed_template_parts
    ):
        # Some of these fields are only needed to take others back, as a request is for its limit.
        return culprit_rows(obstacles[0], Label.CAUSE)
    return blame_rows(blamed, risk.workload if risk else None, has_lines=run.has_several_lines)


def _find_corrections(change: CorrectableChange, issue: Issue) -> CorrectionResult:
    """Return the changes of the script that remove an issue."""
    if not is_namespace_loss(issue):
        return corrections_for(change, issue)
    # The steps that keep a namespace are known, and need no search.
    steps = manual_fixes_for_origin(origin_of(issue))
    return CorrectionResult(
        mistake_fixes=tuple(replace(step, keeps_change_intent=True) for step in steps)
    )


def _blame_hooks(corrected: CorrectionResult, run: SimulatedScript) -> CorrectionResult | None:
    """Return the result for an issue that the delete policy of Helm hooks causes; else None."""
    if not any(command.program == "helm" for command in run.commands):
        return None
    return blame_delete_policy(corrected, run)


def _search_for_origin(origin: RiskOrigin) -> FixSearch:
    """Return the search for the written object that causes a risk."""
    return search_for_author(origin, OriginCache())


def _with_workarounds(corrected: CorrectionResult, run: SimulatedScript) -> CorrectionResult:
    """Put first the workarounds, which make a refused change as it is written.

    They are left out if the script has a slip, such as a typo: nobody wants that change as it is.
    """
    if corrected.corrects_typo:
        return corrected
    fixes = *fixes_for_late_namespaces(run), *_workarounds(run)
    workarounds = (replace(fix, keeps_change_intent=True) for fix in fixes)
    return replace(corrected, mistake_fixes=(*workarounds, *corrected.mistake_fixes))


def _workarounds(run: SimulatedScript) -> Iterator[Fix]:
    """Yield one fix with the workarounds for the first command that the API server refuses.

    The command's objects are treated as manifests, so that the search of `check` can be used.
    """
    # `run.command_ends` has the result of each command.
    end = next((end for end in run.command_ends if end.request.refused_writes), None)
    if end is None:
        return
    refusals = (
        refusal for write in end.request.refused_writes for refusal in write.validation.refusals
    )
    if not any(refusal.has_workaround for refusal in refusals):
        return

    items = [
        _manifest_of(write) for write in end.request.sent_writes if not isinstance(write, Deleted)
    ]
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items}, default=str)
    plane = run.scenario.control_plane
    earlier_ends = takewhile(lambda other: other is not end, run.command_ends)
    is_first_change = not any(earlier.has_changed_cluster for earlier in earlier_ends)
    cluster = run.scenario.snapshot if is_first_change else run.result.snapshot
    try:
        plan = plan_apply(ManifestChange(parse_manifests(text), prune=False), cluster, plane.server)
    except KschedxError:  # a value has a wrong type, which has to be corrected first
        return

    # Only the refusals that some commands can get around count.
    fix_by_object = {
        name: fix
        for name, refused, fix in refusals_with_fixes(plan, plane)
        if fix and refused.has_workaround
    }
    # A rollback gives up the change, and so is no workaround.
    working = [fix for fix in fix_by_object.values() if fix.remedy_kind is not RemedyKind.ROLLBACK]
    if working:
        names = [name for name, fix in fix_by_object.items() if fix in working]
        yield combine_workarounds(working, names, is_whole=len(working) == len(fix_by_object))


def _manifest_of(write: Write) -> dict[str, Any]:
    """Return the object as it is sent, with the namespace that the command gives it."""
    document = (write.requested_object and write.requested_object.manifest) or write.after.document
    return dict(with_field(document, ("metadata", "namespace"), write.name.namespace or None))
