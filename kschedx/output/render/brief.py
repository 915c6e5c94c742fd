"""A short form of reports for AI agents, written as a list of statements.

Each statement has a code for its topic, such as "fix", and the kind of its evidence. Its `proof` is
a JSON Pointer (RFC 6901) to the supporting part of the `-o json` output.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import singledispatch
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.words import (
    as_sentence,
    end_sentence,
    format_count,
    printable,
    visible_json,
)
from kschedx.diagnosis.rows.row import Row
from kschedx.model.cluster.statements import StatementKind
from kschedx.output.render.json import document
from kschedx.output.render.statements.check import of_check
from kschedx.output.render.statements.pod_groups import of_group, of_queue
from kschedx.output.render.statements.preempt import of_preemption
from kschedx.output.render.statements.simulations import (
    of_drain,
    of_rollout,
    of_rollouts,
    of_what_if,
)
from kschedx.output.render.statements.statement import BriefStatement, without_repetitions
from kschedx.output.render.statements.why import of_why
from kschedx.output.reports.check import CheckReport
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.printable import printable_report
from kschedx.output.reports.simulation import SimulationReport
from kschedx.output.reports.upgrade import RolloutList, RolloutReport
from kschedx.output.reports.what_if import WhatIfReport
from kschedx.output.reports.why import WhyReport

MAX_ANSWER_LENGTH: Final = 6000
"""In characters: below 2,000 tokens, even with object names that take many tokens."""
_MAX_TEXT_LENGTH: Final = 600
_MAX_COMMAND_LENGTH: Final = 1200
"""If a fix's commands have more characters, they are omitted: a cut command is unsafe."""
_FRAMES: Final = {
    "assumed": "This assumes that {}",
    "at-the-end": "At the end, {}",
    "event": "The cluster has the {}",
    "held-by": "The budget allows no eviction, because {}",
    "if-it-were-tried": "If the scheduler tried the pod, it would stay Pending: {}",
    "more-causes": "The pod has {}",
    "not-known": "It is not known {}",
    "not-replayed": "The replay leaves out {}",
    "recorded-message": "The scheduler has recorded this about {}",
    "scheduler": "The scheduler's message is: {}",
    "simulated": "The simulation covers {}",
    "tried": "Preemption is tried on {}",
}
"""The sentence around the text of each kind of statement that is no clause by itself."""
_LENGTHS: Final = (20, 10, 5, 3, 1)
"""The lengths to which the lists of a proof are cut, one after the other, until it fits."""

BriefReport = (
    WhyReport
    | PodGroupReport
    | QueueReport
    | PreemptReport
    | RolloutReport
    | RolloutList
    | DrainReport
    | CheckReport
    | WhatIfReport
)


def render_brief(report: BriefReport, cluster: str = "", what_if: str = "") -> str:
    """Render a report for an AI agent, as one line of JSON.

    The JSON has the verdict, and a list of statements: the card, and then further facts. `cluster`
    is what was read, such as "context prod" or "cluster.json". `what_if` says that it was changed.
    """
    report = printable_report(report)
    answer: dict[str, Any] = {
        "answer": _cut(report.message),
        **(
            {"verdict": report.assessment.verdict}
            if isinstance(report, SimulationReport | RolloutList | CheckReport)
            else {}
        ),
        **({"cluster": _cut(printable(cluster))} if cluster else {}),
        **({"whatIf": _cut(printable(what_if))} if what_if else {}),
        **({"cutShort": as_sentence(report.limit_note)} if report.cut_short else {}),
        "scheduler": report.scheduler_name,
        "statements": [],
    }
    left = MAX_ANSWER_LENGTH - len(_encode(answer))
    left_out = 0
    for statement in without_repetitions(_statements(report)):
        value = _plain(statement)
        left -= len(_encode(value)) + 1
        if left < 0:
            left_out += 1
        else:
            answer["statements"].append(value)
    if left_out:
        answer["leftOut"] = f"{format_count(left_out, 'statement')}: ask about less at a time"
    return _encode(answer)


def render_proof(report: BriefReport, pointer: str) -> str:
    """Render the part of the report that a JSON Pointer selects. Long lists are shortened.

    Raises KschedxError if the report has no such part.
    """
    value: Any = document(printable_report(report))
    for name in pointer.removeprefix("/").split("/") if pointer.strip("/") else ():
        try:
            value = value[int(name)] if isinstance(value, list) else value[name]
        except (KeyError, IndexError, ValueError, TypeError):
            raise KschedxError(
                "no-such-proof",
                f"this answer has no proof {pointer[:80]!r}",
                hint="use the proof of a statement of the same answer",
            ) from None
    for max_length in _LENGTHS:
        text = _encode({"proof": pointer, "value": _shorten(value, max_length)})
        if len(text) <= MAX_ANSWER_LENGTH:
            return text
    names = value if isinstance(value, Mapping) else range(len(value))
    parts = [f"{pointer.rstrip('/')}/{name}" for name in list(names)[: _LENGTHS[0]]]
    return _encode({"proof": pointer, "tooLong": "ask for one of its parts", "parts": parts})


def _encode(value: object) -> str:
    return visible_json(msgspec.json.encode(value).decode())


def _cut(text: str) -> str:
    return text if len(text) <= _MAX_TEXT_LENGTH else f"{text[: _MAX_TEXT_LENGTH - 1]}…"


def _text(statement: BriefStatement) -> str:
    """Return the text of a row as it is, and any other as sentences."""
    if statement.label is not None:
        return statement.text
    return end_sentence(_FRAMES.get(statement.code, "{}").format(statement.text))


def _plain(statement: BriefStatement) -> dict[str, Any]:
    value: dict[str, Any] = {"code": statement.code}
    if statement.label is not None:
        value["label"] = statement.label
    value["text"] = _cut(_text(statement))
    if statement.rows:
        value["rows"] = list(map(_plain_row, statement.rows))
    is_reported = statement.source and statement.kind is not StatementKind.TO_CHECK
    value["kind"] = StatementKind.REPORTED if is_reported else statement.kind
    if source := statement.source:
        name = "/".join(filter(None, (source.namespace, source.name)))
        value["source"] = _cut(f"{source.kind} {name}, {source.field}")
    if statement.commands:
        value["commands"] = _uncut(statement.commands)
    if statement.target:
        value["target"] = _cut(statement.target)
    return {**value, "proof": statement.proof}


def _plain_row(row: Row) -> dict[str, Any]:
    value = {"label": row.label, "text": _cut(row.text)}
    return {**value, "lines": _uncut(row.lines)} if row.lines else value


def _uncut(lines: Sequence[str]) -> Sequence[str] | str:
    """Return all lines of commands or of a diff, or none of them."""
    return lines if sum(map(len, lines)) <= _MAX_COMMAND_LENGTH else "too long for this answer"


def _shorten(value: Any, max_length: int) -> Any:
    if isinstance(value, Mapping):
        return {name: _shorten(part, max_length) for name, part in value.items()}
    if isinstance(value, list | tuple):
        parts = [_shorten(part, max_length) for part in value[:max_length]]
        return (
            parts if len(value) <= max_length else [*parts, f"and {len(value) - max_length} more"]
        )
    return _cut(value) if isinstance(value, str) else value


@singledispatch
def _statements(report: BriefReport) -> Iterator[BriefStatement]:
    """Yield the statements of a report, the most important first."""
    raise NotImplementedError(type(report).__name__)


_statements.register(WhyReport, of_why)
_statements.register(PodGroupReport, of_group)
_statements.register(QueueReport, of_queue)
_statements.register(PreemptReport, of_preemption)
_statements.register(RolloutList, of_rollouts)
_statements.register(RolloutReport, of_rollout)
_statements.register(DrainReport, of_drain)
_statements.register(CheckReport, of_check)
_statements.register(WhatIfReport, of_what_if)
