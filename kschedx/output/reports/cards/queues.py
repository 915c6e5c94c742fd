"""The card of `kschedx queues`."""

from kschedx.diagnosis.rows.row import Label, Row
from kschedx.output.reports.cards.card import Card, Tone
from kschedx.output.reports.queues import QueuesReport


def queues_card(report: QueuesReport) -> Card:
    """Return the verdict and the notes. The tables of amounts stand between them."""
    return Card(
        verdict=report.message,
        tone=Tone.NEUTRAL,
        rows=tuple(Row(Label.NOTE, note) for note in report.notes),
        basis=(f"Replayed with {report.scheduler_name}.",),
    )
