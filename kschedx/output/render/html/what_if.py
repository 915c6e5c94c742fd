"""Renders the report of a what-if question as an HTML page.

Such reports come from `kschedx try`, `simulate-failure`, `simulate-drain --each` and
`simulate-upgrade --replicas max`. The page begins with the "card", which is the short answer that a
terminal shows.
"""

from kschedx.output.render.html.page import bullets, page, paragraphs, section
from kschedx.output.reports.cards.what_if import what_if_card
from kschedx.output.reports.what_if import ScriptReport, WhatIfReport


def render_what_if(report: WhatIfReport, source: str) -> str:
    """Render the card, the commands of a script, and what the simulation assumes.

    `source` names the input for the footer, such as "context prod".
    """
    commands = report.commands if isinstance(report, ScriptReport) else ()
    return page(
        what_if_card(report),
        section("Commands", bullets(command.message for command in commands)),
        section("How this was found", paragraphs(report.assumption_paragraphs)),
        source=source,
    )
