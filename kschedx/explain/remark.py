"""Remark: one fact that explains a cause, as text, as numbers, and with the objects it is about."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import islice
from typing import Any, Final, TypeVar

from kschedx.api.meta import Object
from kschedx.api.published import Facts
from kschedx.api.quantity import unit
from kschedx.api.record import Record, field
from kschedx.cluster.references import ObjectIdentity
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.cause import Cause

NAMED_OBJECTS: Final = 20
"""A remark lists at most this many objects. If there may be more, a fact counts them."""

C = TypeVar("C", bound=Cause)


class Remark(Record):
    """One fact that explains a cause."""

    code: str
    message: str
    facts: Facts = field(default_factory=dict)
    """The message as plain values. The name of a number ends with its unit."""
    objects: tuple[ObjectIdentity, ...] = ()
    """The objects in the message, as far as the snapshot contains them."""


def remark(code: str, message: str, *objects: Object | None, **facts: Any) -> Remark:
    """A remark. Missing objects (None) and all after the first NAMED_OBJECTS are left out."""
    existing = islice((item for item in objects if item is not None), NAMED_OBJECTS)
    return Remark(code, message, facts, tuple(dict.fromkeys(map(ObjectIdentity.of, existing))))


def ignores(scheduler: str, fields: Sequence[str]) -> str:
    """The sentence about a pod's fields that its scheduler does not know."""
    return f"{scheduler} ignores {', '.join(fields)}"


def measured(name: str, resource: str, value: int) -> dict[str, int]:
    """An amount as a fact: "request" of cpu is {"request_milli": value}."""
    suffix = unit(resource)
    return {f"{name}_{suffix}" if suffix else name: value}


def each_once(remarks: Iterable[Remark]) -> tuple[Remark, ...]:
    """Without remarks that repeat an earlier message."""
    by_message: dict[tuple[str, str], Remark] = {}
    for item in remarks:
        by_message.setdefault((item.code, item.message), item)
    return tuple(by_message.values())


class Causes:
    """All causes of an attempt, by node and by type."""

    def __init__(self, attempt: Attempt) -> None:
        self.by_node = {trace.node: trace.causes for trace in attempt.traces.values()}
        """Each node that the scheduler checked."""
        self._early = attempt.prefilter.causes if attempt.prefilter is not None else ()
        self._pairs: list[tuple[str, Any]] = [
            (node, cause) for node, causes in self.by_node.items() for cause in causes
        ]
        self._types = {type(cause) for _, cause in self._pairs}

    def on_nodes(self, kind: type[C]) -> list[tuple[str, C]]:
        """The causes of this type, each with its node."""
        types = {each for each in self._types if issubclass(each, kind)}  # usually empty
        return [pair for pair in self._pairs if type(pair[1]) in types] if types else []

    def all(self, kind: type[C]) -> list[C]:
        """The causes of this type on single nodes, then those that exclude all nodes at once."""
        early = [cause for cause in self._early if isinstance(cause, kind)]
        return [cause for _, cause in self.on_nodes(kind)] + early
