"""Builds the card of `kschedx simulate-drain` and `kschedx simulate-upgrade --nodes`.

A "card" is an answer as people read it, in any output format. This one says whether the drain
completes, what it does to each workload's Ready pods, and what to do about it.
"""

from kschedx.advice.fixes import Fixes
from kschedx.output.reports.cards.card import Card, WhatToDo
from kschedx.output.reports.cards.simulation import tone_of
from kschedx.output.reports.drain import DrainReport


def drain_card(report: DrainReport, *, details: bool = False) -> Card:
    """Return the card of a drain or a node upgrade. `details` stands for --details."""
    # `searched_for_fixes` means that the drain gets stuck, and that kschedx has searched for fixes.
    fixes = Fixes(
        items=report.fixes,
        avoid=report.avoid if report.searched_for_fixes or details else (),
        rejected=report.rejected_fixes,
        check=report.check_rows,
    )
    heading = "What to do" if report.has_begun else f"What to do before the {report.noun}"
    return Card(
        verdict=report.message,
        tone=tone_of(report.assessment),
        rows=report.rows,
        effect_table=report.assessment.effect_table(report.effects),
        outlook=report.outlook,
        what_to_do=WhatToDo(fixes, heading, is_fix_needed=report.searched_for_fixes),
        footer_sentences=(report.footer, *report.limits),
    )
