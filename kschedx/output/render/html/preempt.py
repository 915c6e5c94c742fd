"""Renders the report of `kschedx preempt` as an HTML page.

The page begins with the "card", which is the short answer that a terminal shows. Tables of the
candidates follow. As in kube-scheduler, a candidate is a node on which the pod would fit after some
pods, the victims, are evicted.
"""

from typing import Final

from kschedx.base.words import format_count, join_names
from kschedx.output.render.html.markup import Markup, tag
from kschedx.output.render.html.page import page, paragraphs, render_omitted_count, section, table
from kschedx.output.reports.candidates import RankedCandidate
from kschedx.output.reports.cards.preempt import preempt_card
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.preempt_dry_run import COMPARISON_HEADING, CRITERIA_HEADERS

_MAX_CANDIDATES: Final = 200
_MAX_VICTIMS: Final = 50


def render_preempt(report: PreemptReport, source: str) -> str:
    """Render the card, the candidate nodes, their ranking, and what happens next.

    `source` names the input for the footer, such as "context prod".
    """
    candidates = report.candidates[:_MAX_CANDIDATES]
    victim_rows = [
        (
            _node_cell(candidate),
            _victim_list(candidate),
            join_names([pod.key for pod in candidate.spared]),
        )
        for candidate in candidates
    ]
    # `CRITERIA_HEADERS` are the figures by which the scheduler chooses among several candidates.
    ranking_rows = [
        (_node_cell(candidate), *report.criteria_values(candidate)) for candidate in candidates
    ]
    ranking = Markup()
    if len(candidates) > 1:
        ranking_table = table(
            COMPARISON_HEADING, ["node", *CRITERIA_HEADERS], ranking_rows, numbers=CRITERIA_HEADERS
        )
        ranking = section(COMPARISON_HEADING, ranking_table)
    return page(
        preempt_card(report),
        section(
            "Candidates",
            table("Candidates", ["node", "evicts", "spared"], victim_rows),
            render_omitted_count(len(report.candidates) - len(candidates), "candidate"),
        ),
        # This section is for a job that waits for Kueue, which evicts whole workloads.
        section(
            "Evicted",
            table("Evicted", ["priority", "workload", "ClusterQueue"], report.evicted_workloads),
        ),
        section("What follows", paragraphs(report.consequence_paragraphs())),
        ranking,
        section("Dry run", paragraphs(report.dry_run_paragraphs())),
        source=source,
        title=report.already_scheduled_note,
    )


def _node_cell(candidate: RankedCandidate) -> str:
    """Return the name of the candidate's node, in bold if the scheduler would choose it."""
    return tag("strong", candidate.node) if candidate.chosen else candidate.node


def _victim_list(candidate: RankedCandidate) -> Markup:
    items = [tag("li", victim.text) for victim in candidate.victims[:_MAX_VICTIMS]]
    omitted = len(candidate.victims) - len(items)
    if omitted:
        items.append(tag("li", f"and {format_count(omitted, 'more pod')}"))
    return tag("ul", *items, class_="plain")
