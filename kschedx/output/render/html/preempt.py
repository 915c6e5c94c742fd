"""Renders a PreemptReport as HTML."""

from typing import Final

from kschedx.base.words import format_count, join_names
from kschedx.output.render.html.markup import Markup, tag
from kschedx.output.render.html.page import page, paragraphs, render_remainder, section, table
from kschedx.output.reports.candidates import RankedCandidate
from kschedx.output.reports.cards.preempt import preempt_card
from kschedx.output.reports.preempt import COMPARISON, CRITERIA, PreemptReport

_MAX_CANDIDATES: Final = 200
_MAX_VICTIMS: Final = 50


def render_preempt(report: PreemptReport, source: str) -> str:
    """Render the card, the candidate nodes, their ranking, and what happens next."""
    shown = report.candidates[:_MAX_CANDIDATES]
    left = len(report.candidates) - len(shown)
    evicts = [
        (_node(candidate), _victims(candidate), join_names([pod.key for pod in candidate.spared]))
        for candidate in shown
    ]
    figures = [(_node(candidate), *report.figures(candidate)) for candidate in shown]
    return page(
        preempt_card(report),
        section(
            "Candidates",
            table("Candidates", ["node", "evicts", "spared"], evicts),
            render_remainder(left, "candidate"),
        ),
        section(
            "Evicted",
            table("Evicted", ["priority", "workload", "ClusterQueue"], report.evicted_workloads),
        ),
        section("What follows", paragraphs(report.consequences())),
        section(COMPARISON, table(COMPARISON, ["node", *CRITERIA], figures, numbers=CRITERIA))
        if len(shown) > 1
        else "",
        section("Dry run", paragraphs(report.dry_run())),
        source=source,
        title=report.premise,
    )


def _node(candidate: RankedCandidate) -> str:
    return tag("strong", candidate.node) if candidate.chosen else candidate.node


def _victims(candidate: RankedCandidate) -> Markup:
    items = [tag("li", victim.text) for victim in candidate.victims[:_MAX_VICTIMS]]
    left = len(candidate.victims) - len(items)
    if left:
        items.append(tag("li", f"and {format_count(left, 'more pod')}"))
    return tag("ul", *items, class_="plain")
