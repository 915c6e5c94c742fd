"""The rows of a report, a diagnosis, a finding or a fix as plain lines, such as "Needs: 2 cpu".

Each function takes the JSON or the record.
"""

from kschedx.base.words import as_sentence_unless_ended
from kschedx.output.reports.simulation import is_warning
from kschedx.rows.row import Label, Row


def _rows(owner) -> list[Row]:
    if not isinstance(owner, dict):
        return list(owner.rows)
    return [
        Row(Label(row["label"]), row["text"], lines=tuple(row["lines"]), is_detail=row["isDetail"])
        for row in owner.get("rows", ())
    ]


def row_lines(owner) -> list[str]:
    return [row.statement.text for row in _rows(owner)]


def row_text(owner) -> str:
    """Return all rows as one paragraph."""
    return " ".join(map(as_sentence_unless_ended, row_lines(owner)))


def story_lines(simulation) -> list[str]:
    """Return the rows on what happens in a simulation, and then its outlook."""
    rows = (row for row in simulation.rows if row.label is not Label.EVIDENCE)
    lines = [row.statement.text for row in rows if not is_warning(row)]
    lines.append(getattr(simulation, "outlook", ""))  # a list of rollouts has none
    return [as_sentence_unless_ended(line) for line in lines if line]


def warning_lines(simulation) -> list[str]:
    """Return the rows on side effects, further obstacles and doubts, also those of a list."""
    is_json = isinstance(simulation, dict)
    parts = simulation.get("rollouts", ()) if is_json else getattr(simulation, "rollouts", ())
    rows = dict.fromkeys(row for part in (*parts, simulation) for row in _rows(part))
    return [as_sentence_unless_ended(row.statement.text) for row in rows if is_warning(row)]


def fix_result(fix) -> str:
    """Return what a fix achieves, as its Result rows say it."""
    return ", ".join(row.text for row in _rows(fix) if row.label is Label.RESULT)


def fix_sentences(fix: dict) -> list[str]:
    """Return the action and the rows of a fix, without commands and diffs."""
    rows = (row for row in _rows(fix) if row.label not in (Label.RUN, Label.WAIT, Label.CHECK))
    lines = (f"{row.label}: {row.text}" for row in rows if row.text)
    return [as_sentence_unless_ended(line) for line in (fix["action"], *lines)]


def harmed_effects(report: dict) -> list[dict]:
    """Return the effects on other workloads that are known to lose Ready pods for good."""
    return [
        effect
        for effect in report["effects"]
        if effect["disruptions"]
        and effect["workload"] != report.get("workload")
        and effect["after"]["min"] < min(effect["before"], effect["wanted"])
        and not effect["notChecked"]
    ]
