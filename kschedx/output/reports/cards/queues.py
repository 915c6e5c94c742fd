"""Builds the card of `kschedx queues`, which shows how batch queues share the cluster.

A "card" is an answer as people read it, in any output format. This one has only the opening
sentences and the notes. The renderer puts the tables of the queues between them.
"""

from kschedx.output.reports.cards.card import Card, Tone
from kschedx.output.reports.queues import QueuesReport
from kschedx.rows.row import Label, Row


def queues_card(report: QueuesReport) -> Card:
    """Return the card with the report's opening sentences and its notes."""
    return Card(
        verdict=report.message,
        tone=Tone.NEUTRAL,
        rows=tuple(Row(Label.NOTE, note) for note in report.notes),
        footer_sentences=(f"Replayed with {report.scheduler_name}.",),
    )
