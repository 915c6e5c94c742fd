"""The card of `kschedx simulate-drain` and `kschedx simulate-upgrade --nodes`."""

from kschedx.fixes.fix import Fixes
from kschedx.reports.cards.card import Card, WhatToDo
from kschedx.reports.cards.simulation import tone_of
from kschedx.reports.drain import DrainReport
from kschedx.rows.effects import table_of


def drain_card(report: DrainReport, *, details: bool = False) -> Card:
    """Return the card of a drain or a node upgrade."""
    fixes = Fixes(
        report.fixes, report.avoid if report.searched or details else (), check=report.check
    )
    heading = "What to do" if report.has_begun else f"What to do before the {report.noun}"
    return Card(
        verdict=report.message,
        tone=tone_of(report.verdict),
        rows=report.rows,
        table=table_of(report.effects),
        outlook=report.outlook,
        what_to_do=WhatToDo(fixes, heading, is_needed=report.searched),
        basis=(report.footer, *report.limits),
    )
