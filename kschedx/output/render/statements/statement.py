"""Defines `BriefStatement`, one fact in the answer for an AI agent, and ways to build it.

For example, a fix becomes a statement with the code "fix", the text "Uncordon n1", its commands,
and the proof "/fixes/items/0", which is a JSON Pointer into the full report. The functions here
convert the parts that all "cards" have. A card is the short answer that a terminal shows, and its
rows are labelled lines, such as "Needs: 2 cpu".
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.base.record import Record, replace
from kschedx.changes.verdicts.change_list import ChangeTable, ObjectChange
from kschedx.model.cluster.wording.statements import Origin, StatementKind
from kschedx.output.reports.cards.card import (
    Block,
    Bullets,
    Card,
    Line,
    Paragraphs,
    Section,
    WhatToDo,
)
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.effects import effect_sentence
from kschedx.rows.row import Label, Row

_COMMAND_LABELS: Final = (Label.RUN, Label.CHECK)
"""The labels of the rows in which a fix has its commands."""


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
    """The object and field from which the text is quoted; None if kschedx has worked it out."""
    kind: StatementKind = StatementKind.REPLAYED
    """The kind of evidence behind the statement, such as a simulation or a quoted field."""
    label: Label | None = None
    """The label of the row from which the statement was made; None if it is not from a row."""
    rows: tuple[Row, ...] = ()
    """Further labelled lines that belong to the statement, such as the harm that a fix does."""
    target: str = ""
    """For one cause in an overview, the pod or workload to ask `why` about for a full answer."""
    is_fallback: bool = False
    """Whether to leave the statement out if an earlier one has the same code and proof."""


def as_fallback(statement: BriefStatement) -> BriefStatement:
    """Return a copy that is left out if an earlier statement has the same code and proof."""
    return replace(statement, is_fallback=True)


def drop_needless_fallbacks(statements: Iterable[BriefStatement]) -> Iterator[BriefStatement]:
    """Yield the statements, except for each fallback whose code and proof have occurred before."""
    seen: set[tuple[str, str]] = set()
    for statement in statements:
        key = (statement.code, statement.proof)
        if not (statement.is_fallback and key in seen):
            yield statement
        seen.add(key)


def visible_rows(rows: Iterable[Row]) -> tuple[Row, ...]:
    """Return the rows that a terminal shows without --details."""
    return tuple(row for row in rows if not row.is_detail)


def row_statement(code: str, row: Row, proof: str) -> BriefStatement:
    """Return a row as a statement with its label."""
    return BriefStatement(code, row.text, proof, row.lines, row.source, row.kind, row.label)


def outlook_statements(code: str, card: Card, proof: str) -> Iterator[BriefStatement]:
    """Yield a statement on what happens if nobody acts; nothing if the card does not say."""
    if card.outlook:
        yield BriefStatement(code, card.outlook, proof, kind=StatementKind.DERIVED)


def statement_for_fix(code: str, action: str, fix: Fix, proof: str) -> BriefStatement:
    """Return a statement with the text `action`, and with the commands and the rows of a fix."""
    rows = []
    for row in visible_rows(fix.rows):
        has_commands = row.label in _COMMAND_LABELS and row.lines
        if not has_commands:  # the statement has a field of its own for commands
            rows.append(row)
    commands = (*fix.script_lines, *fix.confirm_commands)
    return BriefStatement(code, action, proof, commands, kind=fix.statement_kind, rows=tuple(rows))


def fix_statements(
    to_do: WhatToDo | None, parent: str, key: str = "items"
) -> Iterator[BriefStatement]:
    """Yield the fixes that a card shows, or else why there is none, and then what not to do.

    `parent` is the JSON Pointer to the object that has the list of fixes, and `key` is the name of
    that list. So the proof of the first fix is "<parent>/<key>/0".
    """
    if to_do is None:
        return
    fixes = to_do.fixes
    for index, (_, fix) in enumerate(to_do.shown_fixes(details=False)):
        action = fix.action_after_others if index else fix.action  # such as "Or uncordon n1"
        yield statement_for_fix("fix", action, fix, f"{parent}/{key}/{index}")
    if to_do.is_fix_needed and not fixes.items:
        # No fix is known, although one is needed. The rows of `check` tell the user where to look.
        commands = tuple(line for row in fixes.check for line in row.lines)
        hints = tuple(row for row in fixes.check if not row.lines)
        yield BriefStatement(
            "no-fix", fixes.no_fix_sentence, parent or f"/{key}", commands, rows=hints
        )
    if fixes.why_no_way_back:  # undoing the change that caused the problem no longer helps
        yield BriefStatement("avoid", fixes.why_no_way_back, f"{parent}/whyNoWayBack")
    # `all_warnings` has one item for each of `tempting`, and then one for each of `avoid`.
    proofs = [f"{parent}/tempting/{index}" for index in range(len(fixes.tempting))]
    proofs += (f"{parent}/avoid/{index}" for index in range(len(fixes.avoid)))
    for warning, proof in zip(fixes.all_warnings, proofs, strict=True):
        yield BriefStatement("avoid", warning, proof)


def detail_statements(blocks: Iterable[Block]) -> Iterator[BriefStatement]:
    """Yield a statement for each line of a card's details that has a code.

    An agent gets no tables, timelines or drawings, but the sentences that sum them up.
    """
    for line in _lines_of(blocks):
        if line.code:
            yield BriefStatement(
                line.code, line.text, line.proof, source=line.source, is_fallback=line.is_fallback
            )


def _lines_of(blocks: Iterable[Block]) -> Iterator[Line]:
    for block in blocks:
        if isinstance(block, Section):
            yield from block.sentences
            yield from _lines_of(block.blocks)
        elif isinstance(block, Paragraphs | Bullets):
            yield from block.items


def change_statements(changes: Sequence[ObjectChange]) -> Iterator[BriefStatement]:
    """Yield the lines that a card has on the objects that a change alters."""
    table = ChangeTable.of(changes)
    proof = "/assessment/changes"
    for change in (line.change for line in table.lines if not line.is_detail):
        yield BriefStatement("changes", change.message, f"{proof}/{changes.index(change)}")
    if table.hidden_line_summary:
        yield BriefStatement("changes", table.hidden_line_summary, proof)


def text_statements(code: str, texts: Iterable[str], proof: str) -> Iterator[BriefStatement]:
    """Return a statement for each text."""
    return (BriefStatement(code, text, proof) for text in texts)


def effect_statements(effects: Sequence[Effect], *, serious: bool) -> Iterator[BriefStatement]:
    """Yield a statement for each workload that loses pods in a simulation.

    `serious` selects either the serious effects or the others, so that a caller can put them at
    different places in the answer.
    """
    for index, effect in enumerate(effects):
        # It has too few Ready pods at some time (`has_ready_pod_drop`), or something has stopped
        # pods of it.
        loses_pods = effect.has_ready_pod_drop or effect.disruptions
        if effect.is_serious == serious and loses_pods:
            yield BriefStatement("fewer-ready-pods", effect_sentence(effect), f"/effects/{index}")
