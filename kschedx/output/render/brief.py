"""Renders a report in the short form that the MCP tools return to an AI agent.

The answer is one line of JSON with a list of statements, the most important first, cut to a fixed
length. Each statement has a `code` for its topic, such as "fix", a `text`, and the `kind` of its
evidence. Its `proof` is a JSON Pointer (RFC 6901) into the `-o json` output, such as
"/explanations/0/blockers/1". The agent can ask for that part, which `render_proof` returns.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import singledispatch
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.words import (
    as_sentence,
    as_sentence_unless_ended,
    format_count,
    printable,
    printable_json,
)
from kschedx.model.cluster.wording.statements import StatementKind
from kschedx.output.render.json import report_to_dict
from kschedx.output.render.statements.capacity import capacity_statements
from kschedx.output.render.statements.check import check_statements
from kschedx.output.render.statements.pod_groups import group_statements, queue_statements
from kschedx.output.render.statements.preempt import preemption_statements
from kschedx.output.render.statements.simulations import (
    drain_statements,
    rollout_list_statements,
    rollout_statements,
    what_if_statements,
)
from kschedx.output.render.statements.statement import BriefStatement, drop_needless_fallbacks
from kschedx.output.render.statements.why import why_statements
from kschedx.output.reports.capacity import CapacityReport
from kschedx.output.reports.check import CheckReport
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.printable import printable_report
from kschedx.output.reports.simulation import SimulationReport
from kschedx.output.reports.upgrade import RolloutList, RolloutReport
from kschedx.output.reports.what_if import WhatIfReport
from kschedx.output.reports.why import WhyReport
from kschedx.rows.row import Row

MAX_ANSWER_LENGTH: Final = 6000
"""Maximum characters in an answer: below 2,000 tokens, even if object names take many tokens."""
_MAX_TEXT_LENGTH: Final = 600
"""Maximum number of characters in one text of an answer."""
_MAX_COMMAND_LENGTH: Final = 1200
"""If a fix's commands have more characters, they are omitted: a cut command is unsafe."""
_SENTENCE_TEMPLATES: Final = frozendict() | {
    "assumed": "This assumes that {}",
    "at-the-end": "At the end, {}",
    "does-not-help": "It does not help to {}",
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
"""By statement code, the template that turns a text such as a noun phrase into a sentence."""
_PROOF_LIST_LENGTHS: Final = (20, 10, 5, 3, 1)
"""The lengths to which the lists in a proof are cut, tried in turn until the answer fits."""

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
    | CapacityReport
)


def render_brief(report: BriefReport, cluster: str = "", what_if: str = "") -> str:
    """Render a report for an AI agent, as one line of JSON.

    The JSON has the verdict, and as many statements as fit. `cluster` names the input, such as
    "context prod" or "cluster.json". `what_if` is a note that the agent's changes were applied to a
    copy of the cluster, or is empty.
    """
    report = printable_report(report)
    answer: dict[str, Any] = {"answer": _truncate(report.message)}
    if isinstance(report, SimulationReport | RolloutList | CheckReport):
        answer["verdict"] = report.assessment.verdict
    if cluster:
        answer["cluster"] = _truncate(printable(cluster))
    if what_if:
        answer["whatIf"] = _truncate(printable(what_if))
    if report.cut_short:  # a search has stopped at its work limit
        answer["cutShort"] = as_sentence(report.cut_short_clause)
    answer["scheduler"] = report.scheduler_name
    answer["statements"] = []

    remaining_length = MAX_ANSWER_LENGTH - len(_encode(answer))
    omitted_count = 0
    for statement in drop_needless_fallbacks(_statements(report)):
        value = _statement_to_json(statement)
        remaining_length -= len(_encode(value)) + 1  # 1 for the comma
        # Once a statement does not fit, the less important ones after it are omitted too.
        if remaining_length < 0:
            omitted_count += 1
        else:
            answer["statements"].append(value)
    if omitted_count:
        answer["leftOut"] = f"{format_count(omitted_count, 'statement')}: ask about less at a time"
    return _encode(answer)


def render_proof(report: BriefReport, pointer: str) -> str:
    """Render the part of the report that a JSON Pointer selects. Long lists are shortened.

    Raises KschedxError if the report has no such part.
    """
    value: Any = report_to_dict(printable_report(report))
    # A pointer that is empty or has only slashes selects the whole report.
    path = pointer.removeprefix("/").split("/") if pointer.strip("/") else []
    for name in path:
        try:
            value = value[int(name)] if isinstance(value, list) else value[name]
        except KeyError, IndexError, ValueError, TypeError:
            raise KschedxError(
                "no-such-proof",
                f"this answer has no proof {pointer[:80]!r}",
                hint="use the proof of a statement of the same answer",
            ) from None
    for max_length in _PROOF_LIST_LENGTHS:
        text = _encode({"proof": pointer, "value": _shorten(value, max_length)})
        if len(text) <= MAX_ANSWER_LENGTH:
            return text
    # Even with its lists cut, the value is too long. Offer the pointers to its children instead.
    names = value if isinstance(value, Mapping) else range(len(value))
    parts = [f"{pointer.rstrip('/')}/{name}" for name in list(names)[: _PROOF_LIST_LENGTHS[0]]]
    return _encode({"proof": pointer, "tooLong": "ask for one of its parts", "parts": parts})


def _encode(value: object) -> str:
    return printable_json(msgspec.json.encode(value).decode())


def _truncate(text: str) -> str:
    return text if len(text) <= _MAX_TEXT_LENGTH else f"{text[: _MAX_TEXT_LENGTH - 1]}…"


def _statement_text(statement: BriefStatement) -> str:
    """Return the statement's text as a full sentence. A labelled row keeps its text as it is."""
    if statement.label is not None:
        return statement.text
    return as_sentence_unless_ended(
        _SENTENCE_TEMPLATES.get(statement.code, "{}").format(statement.text)
    )


def _statement_to_json(statement: BriefStatement) -> dict[str, Any]:
    value: dict[str, Any] = {"code": statement.code}
    if statement.label is not None:
        value["label"] = statement.label
    value["text"] = _truncate(_statement_text(statement))
    if statement.rows:
        value["rows"] = list(map(_row_to_json, statement.rows))
    # A statement with a source quotes a field of an object. It still stays "to-check" if its link
    # to the problem is only a guess.
    is_reported = statement.source and statement.kind is not StatementKind.TO_CHECK
    value["kind"] = StatementKind.REPORTED if is_reported else statement.kind
    if source := statement.source:
        name = "/".join(filter(None, (source.namespace, source.name)))
        value["source"] = _truncate(f"{source.kind} {name}, {source.field}")
    if statement.commands:
        value["commands"] = _lines_or_note(statement.commands)
    if statement.target:
        value["target"] = _truncate(statement.target)
    return {**value, "proof": statement.proof}


def _row_to_json(row: Row) -> dict[str, Any]:
    value = {"label": row.label, "text": _truncate(row.text)}
    return {**value, "lines": _lines_or_note(row.lines)} if row.lines else value


def _lines_or_note(lines: Sequence[str]) -> Sequence[str] | str:
    """Return the lines of commands or of a diff in full, or a note if they are too long."""
    if sum(map(len, lines)) > _MAX_COMMAND_LENGTH:
        return "too long for this answer"
    return list(map(str, lines))  # msgspec encodes no subclass of str, such as a CommandLine


def _shorten(value: Any, max_length: int) -> Any:
    """Return a JSON value with long strings cut, and with at most `max_length` items per list."""
    if isinstance(value, Mapping):
        return {name: _shorten(part, max_length) for name, part in value.items()}
    if isinstance(value, list | tuple):
        parts = [_shorten(part, max_length) for part in value[:max_length]]
        if len(value) > max_length:
            parts.append(f"and {len(value) - max_length} more")
        return parts
    return _truncate(value) if isinstance(value, str) else value


@singledispatch
def _statements(report: BriefReport) -> Iterator[BriefStatement]:
    """Yield the statements of a report, the most important first."""
    raise NotImplementedError(type(report).__name__)


_statements.register(CapacityReport, capacity_statements)
_statements.register(WhyReport, why_statements)
_statements.register(PodGroupReport, group_statements)
_statements.register(QueueReport, queue_statements)
_statements.register(PreemptReport, preemption_statements)
_statements.register(RolloutList, rollout_list_statements)
_statements.register(RolloutReport, rollout_statements)
_statements.register(DrainReport, drain_statements)
_statements.register(CheckReport, check_statements)
_statements.register(WhatIfReport, what_if_statements)
