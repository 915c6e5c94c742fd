"""Remarks, which add details to the explanation of a Pending pod, and an index of causes.

An example of a remark is "n1 runs its maximum of 110 pods, although 3 of its 4 cpu are not
requested". Diagnoses find such details in the *causes*, the typed reasons for which each node has
rejected the pod. `CauseIndex` looks these up by node and by type.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import islice
from typing import Any, Final

from kschedx.base.record import Record, field
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import unit
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.traces import AlikeNodes

MAX_NAMED_OBJECTS: Final = 20
"""The maximum number of objects that a remark lists. Its `facts` then have the total number."""


class Remark(Record):
    """An additional detail that helps to explain why a pod is pending."""

    code: str
    message: str
    facts: Mapping[str, Any] = field(default_factory=dict)
    """The values in the message. The key of an amount ends with its unit, as in "request_milli"."""
    objects: tuple[ObjectIdentity, ...] = ()
    """The objects that the message mentions, as far as the snapshot has them."""


def make_remark(code: str, message: str, *objects: Object | None, **facts: Any) -> Remark:
    """Create a remark about the given objects, with the keyword arguments as its facts."""
    existing = islice((item for item in objects if item is not None), MAX_NAMED_OBJECTS)
    identities = tuple(dict.fromkeys(map(ObjectIdentity.of, existing)))  # without duplicates
    return Remark(code, message, facts, identities)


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
    for remark in remarks:
        by_message.setdefault((remark.code, remark.message), remark)
    return tuple(by_message.values())


class CauseIndex:
    """The reasons why a scheduling attempt rejected the pod, indexed by node and by type."""

    def __init__(self, attempt: Attempt) -> None:
        self._prefilter_causes = (
            attempt.prefilter_rejection.causes if attempt.prefilter_rejection is not None else ()
        )
        self._traces = attempt.grouped_traces
        # The attempt groups the nodes whose causes differ only in amounts. Indexing these groups
        # instead of the nodes keeps large clusters fast.
        self._groups_by_type: dict[type[Cause], list[AlikeNodes]] = {}
        for group in self._traces.alike:
            for cause in group.first_trace.causes:
                self._groups_by_type.setdefault(type(cause), []).append(group)
        self._on_nodes_cache: dict[type[Cause], list[tuple[str, Any]]] = {}

    @property
    def by_node(self) -> Mapping[str, tuple[Cause, ...]]:
        """The causes on each node that the scheduler evaluated, by node name."""
        return self._traces.causes_by_node

    def distinct_causes[C: Cause](self, kind: type[C]) -> list[C]:
        """Return the causes of this type, once for all nodes that differ only in amounts."""
        return self._traces.example_causes(kind)

    def on_nodes[C: Cause](self, kind: type[C]) -> list[tuple[str, C]]:
        """Return (node name, cause) for each cause of this type or of a subclass.

        The list is cached, so the caller must not change it.
        """
        if kind not in self._on_nodes_cache:
            types = {known for known in self._groups_by_type if issubclass(known, kind)}
            groups = (group for cause_type in types for group in self._groups_by_type[cause_type])
            nodes = self._traces.nodes_in(groups)
            # Usually no node has such a cause, and `by_node` need not be built.
            by_node = self.by_node if nodes else {}
            self._on_nodes_cache[kind] = [
                (node, cause) for node in nodes for cause in by_node[node] if type(cause) in types
            ]
        return self._on_nodes_cache[kind]

    def on_nodes_if[C: Cause](
        self, kind: type[C], test: Callable[[C], object]
    ) -> list[tuple[str, C]]:
        """Return (node name, cause) for each cause of this type that passes `test`.

        `test` must not read amounts, because it is first tried on one example from each group of
        nodes that differ only in amounts.
        """
        if not any(map(test, self.distinct_causes(kind))):
            return []
        return [(node, cause) for node, cause in self.on_nodes(kind) if test(cause)]

    def all[C: Cause](self, kind: type[C]) -> list[C]:
        """Return the causes of this type on all nodes, followed by those from PreFilter."""
        from_prefilter = [cause for cause in self._prefilter_causes if isinstance(cause, kind)]
        return [cause for _, cause in self.on_nodes(kind)] + from_prefilter
