"""The sentences of an answer, each with the kind of evidence behind it.

A JSON report tells for each sentence whether kschedx computed it by replaying the scheduler, quoted
it from a field of an object, or derived it otherwise. A quoted sentence also names the field, such
as "status.conditions[Ready]" of a Node. A mere guess is never a `Statement`: it has another type,
`ManualStep`, which answers show only under "What to do".
"""

import enum
from typing import Self

from kschedx.base.record import Record
from kschedx.model.api.meta import Object
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot.kinds import BY_NAME


class StatementKind(enum.StrEnum):
    """What a statement rests on."""

    REPLAYED = "replayed"
    """It is the result of a replay or a simulation."""
    REPORTED = "reported"
    """A field of an object or of an event says it."""
    DERIVED = "derived"
    """kschedx has worked it out from the objects or from a replay. No replay has tested it."""
    TO_CHECK = "to-check"
    """It rests on a similar name, a phrase in a message or a usual cause."""


class Origin(Record):
    """The field that a reported statement comes from."""

    kind: str
    namespace: str
    name: str
    field: str
    """The field's path. Brackets select an item by name or type: "status.conditions[Ready]"."""

    @classmethod
    def of(cls, item: Object, field: str) -> Self:
        if isinstance(item, OtherObject):
            _, custom_kind, name = item.identity
            return cls(custom_kind, item.namespace, name, field)
        kind = BY_NAME.get(item.kind_name)
        return cls(kind.kind if kind else item.kind_name, item.namespace, item.name, field)


class Statement(Record):
    """A sentence or a clause with what it rests on."""

    text: str
    source: Origin | None = None
    """The field that says it; None unless it is reported."""
    is_from_simulation: bool = False
    """Whether the statement is the result of a replay or a simulation."""

    @property
    def kind(self) -> StatementKind:
        if self.source:
            return StatementKind.REPORTED
        return StatementKind.REPLAYED if self.is_from_simulation else StatementKind.DERIVED


Sentence = str | Statement
"""The text of one line of an answer. A plain string counts as a derived statement."""


def as_statement(sentence: Sentence) -> Statement:
    """Return the sentence as a `Statement`. A plain string becomes a derived statement."""
    return Statement(sentence) if isinstance(sentence, str) else sentence
