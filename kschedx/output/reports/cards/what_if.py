"""Builds the cards that answer "what if" questions.

The questions are `kschedx try` (a kubectl command or a script), `simulate-failure`, `max`, and the
option `--each` (every node in turn). A "card" is an answer as people read it, in any output format:
a verdict, labelled facts, a table of the effects on Ready pods, and fixes.
"""

from collections.abc import Iterator

from kschedx.advice.edits.manual import UNTIL_CHANGE_IS_MADE
from kschedx.advice.fixes import Fixes
from kschedx.base.record import replace
from kschedx.changes.verdicts.change_list import ChangeTable
from kschedx.output.reports.cards.card import Card, Section, WhatToDo, bullets, section
from kschedx.output.reports.cards.drain import drain_card, drain_course
from kschedx.output.reports.cards.fragile import fragile_entries
from kschedx.output.reports.cards.simulation import method_section, tone_of
from kschedx.output.reports.cards.upgrade import rollout_card, rollout_course, without_failed_edits
from kschedx.output.reports.what_if import NodeCaseList, ScriptReport, WhatIfReport
from kschedx.rows.effects import effect_table


def what_if_card(report: WhatIfReport, *, details: bool = False) -> Card:
    """Return the card of any "what if" report. `details` stands for --details."""
    card = Card(
        verdict=report.message,
        tone=tone_of(report.assessment),
        rows=report.rows,
        effect_table=report.assessment.effect_table(report.effects),
        change_table=ChangeTable.of(report.assessment.changes),
        outlook=report.outlook,
        what_to_do=WhatToDo(
            Fixes(report.fixes, rejected=report.rejected_fixes),
            _heading(report),
            is_fix_needed=False,
        ),
        footer_sentences=(report.footer, *report.limits),
    )
    if isinstance(report, NodeCaseList):
        # For --each, a list of the harmed workloads replaces the table of effects.
        entries = tuple(fragile_entries(report, details=details))
        return replace(card, effect_table=effect_table(()), entries=entries)
    if isinstance(report, ScriptReport):
        return _with_timeline(card, report, details=details)
    return card


def _with_timeline(card: Card, report: ScriptReport, *, details: bool) -> Card:
    """Return a script's card with the timeline and the fixes of its rollout or drain.

    If the script has both, the drain is used only if it may get stuck.
    """
    if report.drain is not None and (report.drain.outcome.is_problem or report.rollout is None):
        inner_card = drain_card(report.drain, details=details)
    elif report.rollout is not None:
        inner_card = rollout_card(report.rollout)
    else:
        return card
    # For the same fixes, the inner card's section says more, such as which changes to avoid.
    inner_to_do = inner_card.what_to_do
    has_same_fixes = inner_to_do and inner_to_do.fixes.items == report.fixes
    to_do = inner_to_do if has_same_fixes else card.what_to_do
    if to_do and report.rollout is not None:
        to_do = without_failed_edits(to_do, report.rollout)
    return replace(card, timeline=inner_card.timeline, what_to_do=to_do)


def what_if_details(report: WhatIfReport) -> Iterator[Section]:
    """Yield the outcome of each command of a script, its rollout and drain, and the assumptions."""
    of_parts = []
    if isinstance(report, ScriptReport):
        yield section(bullets(command.message for command in report.commands), heading="Commands")
        if report.rollout is not None:
            yield from rollout_course(report.rollout, "/rollout")
            of_parts.append(("/rollout", report.rollout.assumptions))
        if report.drain is not None:
            yield from drain_course(report.drain, "/drain")
            of_parts.append(("/drain", report.drain.assumptions))
    search = report.search.message if report.search else ""
    yield method_section(report.assumptions, search, of_parts)


def _heading(report: WhatIfReport) -> str:
    """Return the heading of the fixes, which says "beforehand" only if that holds for all."""
    steps = (step for fix in report.fixes for step in fix.steps)
    follows_change = any(step.wait == UNTIL_CHANGE_IS_MADE for step in steps)
    return "What to do" if follows_change else report.heading
