"""The fixes for a script: its corrections, and then those of the search."""

from collections.abc import Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.safety.assess import assess
from kschedx.changes.safety.assessed import Assessed
from kschedx.changes.safety.fixes.blame import CorrectableChange
from kschedx.changes.safety.fixes.change_fixes import ChangeFixes
from kschedx.changes.safety.fixes.change_parts import script_parts
from kschedx.changes.safety.fixes.correction_wording import blame_rows
from kschedx.changes.safety.fixes.corrections import (
    Corrected,
    corrections_for,
    may_be_corrected,
    with_corrections,
)
from kschedx.changes.safety.fixes.search import find_fixes
from kschedx.replay.apiserver.corrections import Correction

_QUICK: Final = {"order": "worst", "new_pods": False}


def script_fixes(assessed: Assessed, run: SimulatedScript, *, wants_all: bool) -> ChangeFixes:
    """Return the fixes for the worst risk of a script, and the part that is to blame for it."""
    script = run.scenario.with_step(ends_with=None)
    depth = replace(assessed.depth, undo=False, explains=0, with_fixes=False)

    def reassess(corrections: Sequence[Correction], in_all_orders: bool) -> Assessed:  # noqa: FBT001
        scenario = script.with_step(corrections=corrections)
        return assess(scenario, depth if in_all_orders else replace(depth, **_QUICK))

    change = CorrectableChange(assessed, script_parts(run), reassess)
    concerns = assessed.assessment.concerns
    worst = [each for each in concerns if may_be_corrected(each)][:1]
    corrected = corrections_for(change, worst[0]) if worst else Corrected()
    found = (
        find_fixes(assessed, wants_all=wants_all) if assessed.assessment.risks else ChangeFixes()
    )
    found = replace(
        found,
        items=with_corrections(found.items, corrected),
        blamed=corrected.blamed,
        rows=tuple(blame_rows(corrected.blamed, has_lines=run.has_lines)),
    )
    if all(command.program == "helm" for command in run.commands if command.may_change):
        from kschedx.changes.safety.fixes.helm_values import in_terms_of_values

        concern = next(iter(worst), concerns[0])
        return in_terms_of_values(found, concern, assessed, run, corrected)
    return found
