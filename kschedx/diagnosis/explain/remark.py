"""The Remark type, which adds a detail to an explanation, and functions to build remarks."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import islice
from typing import Any, Final, TypeVar

from kschedx.base.published import Facts
from kschedx.base.record import Record, field
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import unit
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.traces import AlikeNodes

NAMED_OBJECTS: Final = 20
"""The maximum number of objects that a remark lists. Its `facts` then have the total number."""

C = TypeVar("C", bound=Cause)


class Remark(Record):
    """An additional detail that helps to explain why a pod is pending."""

    code: str
    message: str
    facts: Facts = field(default_factory=dict)
    """The values in the message. The key of an amount ends with its unit, as in "request_milli"."""
    objects: tuple[ObjectIdentity, ...] = ()
    """The objects that the message mentions, as far as the snapshot has them."""


def make_remark(code: str, message: str, *objects: Object | None, **facts: Any) -> Remark:
    """Create a remark about the given objects, with the keyword arguments as its facts."""
    existing = islice((item for item in objects if item is not None), NAMED_OBJECTS)
    return Remark(code, message, facts, tuple(dict.fromkeys(map(ObjectIdentity.of, existing))))


def ignored_fields_sentence(scheduler: str, fields: Sequence[str]) -> str:
    """Return a sentence that says that the scheduler ignores these pod fields."""
    return f"{scheduler} ignores {', '.join(fields)}"


def amount_fact(name: str, resource: str, value: int) -> dict[str, int]:
    """Return an amount as a fact whose key ends with its unit, such as {"request_milli": 500}."""
    suffix = unit(resource)
    return {f"{name}_{suffix}" if suffix else name: value}


def deduplicate(remarks: Iterable[Remark]) -> tuple[Remark, ...]:
    """Return the remarks without those that repeat an earlier code and message."""
    by_message: dict[tuple[str, str], Remark] = {}
    for item in remarks:
        by_message.setdefault((item.code, item.message), item)
    return tuple(by_message.values())


class Causes:
    """The reasons why a scheduling attempt rejected the pod, indexed by node and by type."""

    def __init__(self, attempt: Attempt) -> None:
        self._early = attempt.prefilter.causes if attempt.prefilter is not None else ()
        self._traces = attempt.grouped
        self._by_type: dict[type[Cause], list[AlikeNodes]] = {}
        for group in self._traces.alike:
            for cause in group.example.causes:
                self._by_type.setdefault(type(cause), []).append(group)
        self._by_kind: dict[type[Cause], list[tuple[str, Any]]] = {}

    @property
    def by_node(self) -> Mapping[str, tuple[Cause, ...]]:
        """The causes on each node that the scheduler evaluated, by node name."""
        return self._traces.causes

    def examples(self, kind: type[C]) -> list[C]:
        """Return the causes of this type, once for all nodes that differ only in amounts."""
        return self._traces.examples(kind)

    def on_nodes(self, kind: type[C]) -> list[tuple[str, C]]:
        """Return (node name, cause) for each cause of this type. The list must not be changed."""
        if kind not in self._by_kind:
            types = {each for each in self._by_type if issubclass(each, kind)}  # usually empty
            nodes = self._traces.nodes_in(group for each in types for group in self._by_type[each])
            by_node = self.by_node if nodes else {}
            self._by_kind[kind] = [
                (node, cause) for node in nodes for cause in by_node[node] if type(cause) in types
            ]
        return self._by_kind[kind]

    def on_nodes_if(self, kind: type[C], test: Callable[[C], object]) -> list[tuple[str, C]]:
        """Return those of `on_nodes` that pass `test`, which must not read amounts."""
        if not any(map(test, self.examples(kind))):
            return []
        return [(node, cause) for node, cause in self.on_nodes(kind) if test(cause)]

    def all(self, kind: type[C]) -> list[C]:
        early = [cause for cause in self._early if isinstance(cause, kind)]
        return [cause for _, cause in self.on_nodes(kind)] + early
