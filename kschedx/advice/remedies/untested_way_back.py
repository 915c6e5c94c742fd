"""Proposes to take back the last revision, if only the cluster's own message blames it.

Without the nodes, no simulation can test that. The values are real all the same, since they are
those of the last revision that ran, and the commands are those of a tested fix.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.corrections import RestoreValue
from kschedx.advice.edits.put_parts_back import PutPartsBack
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.put_back import leaves_too_little
from kschedx.advice.remedies.roll_back import rollback_edits, untested_rollback
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Proof, Trial
from kschedx.base.record import replace
from kschedx.diagnosis.investigation import Investigation
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.workloads.revisions import previous_revision
from kschedx.rows.row import Label, Row, not_simulated_row

_STILL_USEFUL: Final = (RemedyKind.CREATE_MISSING, RemedyKind.STRATEGY)
"""The kinds of untested advice that let the new revision run as it is."""


def with_untested_ways_back(
    candidates: Sequence[Fix], investigation: Investigation, pod: Pod
) -> list[Fix]:
    """Return the ways back, and those candidates that they do not replace.

    They replace general advice, such as "Lower the pod's request", and any other rollback. `pod`
    is the waiting pod, or the one that the workload would create.
    """
    ways_back = list(_ways_back(investigation, pod))
    parts = investigation.culprit.reported_parts if investigation.culprit else ()
    # Only the user knows whether a new claim should be created or dropped, so that advice stays.
    lacks_claim = investigation.evidence.subject is None and any(part.volume for part in parts)
    if lacks_claim or not ways_back:
        return [*candidates, *ways_back]
    if investigation.evidence.snapshot.lacks_rest_of_cluster:  # the user cannot save more
        candidates = [fix for fix in candidates if not fix.asks_for_more_input]
    return [*ways_back, *(fix for fix in candidates if not _is_replaced(fix))]


def _is_replaced(fix: Fix) -> bool:
    if any(isinstance(edit, UndoRollout | RestoreValue) for edit in fix.all_edits):
        return True
    step = fix.manual_step
    if step is None or step.asks_for_more_input:
        return False
    return step.remedy not in _STILL_USEFUL or step.command.has_placeholder


def _ways_back(investigation: Investigation, pod: Pod) -> Iterator[Fix]:
    """Yield the rollback, and the fix that puts only the blamed fields back."""
    culprit = investigation.culprit
    search = investigation.obstacle_search
    if culprit is None or search.change is None:
        return
    change = search.change
    snapshot = investigation.evidence.snapshot
    workload = change.workload
    undo = UndoRollout.of(workload, snapshot) if isinstance(workload, Rollable) else None
    if undo and previous_revision(workload, snapshot) is search.working_revision:
        edits = rollback_edits(undo, pod, workload, snapshot)
        yield replace(untested_rollback(edits), repairs_cause=True)
        if change.values_without(culprit.reported_parts) == change.before:
            return  # the revision has changed nothing else

    edit = PutPartsBack.of_parts(culprit.reported_parts, change)
    if edit is None or leaves_too_little(edit, investigation.evidence):
        return
    # With further changes that may be in the way, a rollback is likelier to work, and comes first.
    fix = Fix((edit,), trial=Trial(Proof.UNTESTED), repairs_cause=not culprit.untested_text)
    if culprit.untested_text:
        fix = fix.with_rows(Row(Label.UNSURE, "whether its other changes are in the way too"))
    if edit.proviso:  # it gives up something that the new revision may need
        fix = replace(fix, remedy_kind_override=RemedyKind.ROLLBACK)
    yield fix.with_rows(not_simulated_row("the new revision goes on without that change"))
