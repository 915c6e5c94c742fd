"""A statement for an AI agent, and the statements for the parts that all cards have."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.topic import TopicParagraph
from kschedx.diagnosis.rows.effects import effect_sentence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.statements import Origin, StatementKind
from kschedx.output.reports.cards.card import Card, WhatToDo
from kschedx.replay.simulate.effect import Effect

_COMMAND_LABELS: Final = (Label.RUN, Label.CHECK)


class BriefStatement(Record):
    """One fact in the short answer for an AI agent, such as a cause or a fix."""

    code: str
    """The topic of the statement, such as "fix" or "avoid".

    These codes are stable across releases.
    """
    text: str
    proof: str
    """A JSON Pointer to the part of the report that supports the statement."""
    commands: tuple[str, ...] = ()
    source: Origin | None = None
    """The field that reports it; None unless it is reported."""
    kind: StatementKind = StatementKind.REPLAYED
    label: Label | None = None
    """The label, if the statement is a row."""
    rows: tuple[Row, ...] = ()
    """The rows below a fix or an entry."""
    target: str = ""
    """What to ask `why` about for the full answer on an entry."""
    is_fallback: bool = False
    """Whether it is left out if an earlier statement has its code and its proof."""


def as_fallback(statement: BriefStatement) -> BriefStatement:
    """Return the statement as one that only stands in for a part that the card may lack."""
    return replace(statement, is_fallback=True)


def without_repetitions(statements: Iterable[BriefStatement]) -> Iterator[BriefStatement]:
    """Yield the statements without the fallbacks that are not needed."""
    said = set()
    for statement in statements:
        if not (statement.is_fallback and (statement.code, statement.proof) in said):
            yield statement
        said.add((statement.code, statement.proof))


def visible_rows(rows: Iterable[Row]) -> tuple[Row, ...]:
    """Return the rows of the short answer."""
    return tuple(row for row in rows if not row.is_detail)


def row_statement(code: str, row: Row, proof: str) -> BriefStatement:
    """Return a row as a statement with its label."""
    return BriefStatement(code, row.text, proof, row.lines, row.source, row.kind, row.label)


def of_outlook(code: str, card: Card, proof: str) -> Iterator[BriefStatement]:
    """Yield what happens if nobody acts, if the card says it."""
    if card.outlook:
        yield BriefStatement(code, card.outlook, proof, kind=StatementKind.DERIVED)


def of_fix(code: str, action: str, fix: Fix, proof: str) -> BriefStatement:
    """Return a statement with the rows of a fix. Its commands are not repeated in them."""
    rows = (
        row for row in visible_rows(fix.rows) if not (row.label in _COMMAND_LABELS and row.lines)
    )
    commands = (*fix.script, *fix.confirm_commands)
    return BriefStatement(code, action, proof, commands, kind=fix.kind, rows=tuple(rows))


def fix_statements(
    to_do: WhatToDo | None, parent: str, key: str = "items"
) -> Iterator[BriefStatement]:
    """Yield the fixes that a card shows, at "<parent>/<key>", and then the harmful ones."""
    if to_do is None:
        return
    for index, (_, fix) in enumerate(to_do.shown(details=False)):
        action = fix.action_after_others if index else fix.action
        yield of_fix("fix", action, fix, f"{parent}/{key}/{index}")
    if to_do.is_needed and not to_do.fixes.items:
        commands = tuple(line for row in to_do.fixes.check for line in row.lines)
        hints = tuple(row for row in to_do.fixes.check if not row.lines)
        yield BriefStatement(
            "no-fix", to_do.fixes.why_none, parent or f"/{key}", commands, rows=hints
        )
    fixes = to_do.fixes
    if fixes.why_no_way_back:
        yield BriefStatement("avoid", fixes.why_no_way_back, f"{parent}/whyNoWayBack")
    proofs = [f"{parent}/tempting/{index}" for index in range(len(fixes.tempting))]
    proofs += (f"{parent}/avoid/{index}" for index in range(len(fixes.avoid)))
    for warning, proof in zip(fixes.all_warnings, proofs, strict=True):
        yield BriefStatement("avoid", warning, proof)


def of_paragraphs(paragraphs: Iterable[TopicParagraph], proof: str) -> Iterator[BriefStatement]:
    """Return a statement for each paragraph, with the code of its topic."""
    return (BriefStatement(topic.code, text, proof) for topic, text in paragraphs)


def of_texts(code: str, texts: Iterable[str], proof: str) -> Iterator[BriefStatement]:
    """Return a statement for each text."""
    return (BriefStatement(code, text, proof) for text in texts)


def of_effects(effects: Sequence[Effect], *, serious: bool) -> Iterator[BriefStatement]:
    """Yield a statement for each workload that loses pods, the worst first."""
    for index, each in enumerate(effects):
        if each.is_serious == serious and (each.dips or each.disruptions):
            yield BriefStatement("fewer-ready-pods", effect_sentence(each), f"/effects/{index}")
