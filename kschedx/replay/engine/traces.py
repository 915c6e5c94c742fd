"""Filter results: of one plugin, of all plugins on one node, and of many nodes in groups.

Thousands of nodes reject a pod in only a few ways. What does not depend on amounts, such as the
free cpu, is therefore worked out once for each group instead of once for each node.
"""

from __future__ import annotations

from collections.abc import (
    Callable,
    Collection,
    Hashable,
    ItemsView,
    Iterable,
    Iterator,
    KeysView,
    Mapping,
    Sequence,
    ValuesView,
)
from itertools import chain, count, islice
from operator import itemgetter
from typing import Any, Final, TypeVar

from kschedx.base.record import Record, cached_property
from kschedx.model.cluster.node_view import NodeView
from kschedx.replay.engine.causes.cause import FITS, NOT_CHECKED, Cause, FilterResult
from kschedx.replay.engine.causes.room import InsufficientResource

_MAX_GROUPS_TO_SEARCH: Final = 64
"""Up to so many groups, one node's result is found without making those of all nodes."""


class PluginResult(Record):
    """The result of one scheduler plugin that did not accept a pod."""

    plugin: str
    causes: tuple[Cause, ...]

    @property
    def outcome(self) -> FilterResult:
        worst = FITS
        for cause in self.causes:  # asked for millions of times, and max() is slower
            outcome = cause.outcome
            worst = outcome if outcome > worst else worst
        return worst


class NodeTrace(Record):
    """The verdicts of the filter plugins for a pod on one node, in plugin order."""

    node: str
    verdicts: tuple[PluginResult, ...] = ()
    fits_without_nominated: bool = False
    """Whether the pod would fit if no capacity were reserved for nominated pods."""

    @property
    def causes(self) -> tuple[Cause, ...]:
        causes: tuple[Cause, ...] = ()
        for verdict in self.verdicts:
            causes += verdict.causes
        return causes

    @property
    def first(self) -> PluginResult | None:
        """The verdict that the real scheduler reports, which is the first rejection."""
        for verdict in self.verdicts if len(self.verdicts) > 1 else ():
            if verdict.outcome > NOT_CHECKED:
                return verdict
        return self.verdicts[0] if self.verdicts else None

    @property
    def outcome(self) -> FilterResult:
        first = self.first
        return FITS if first is None else first.outcome


T = TypeVar("T")
C = TypeVar("C", bound=Cause)


class AlikeNodes(Record, dict=True, eq=False):
    """Nodes that have the same causes in the same order, except for the amounts in them."""

    like: NodeTrace
    """Filter results with the same plugins and causes. Their node and amounts may be others."""
    causes: dict[str, tuple[Cause, ...]]
    """The causes on each node, by node name, in the cluster's node order."""
    places: list[int]
    """The position of each of these nodes among all evaluated nodes."""

    @cached_property
    def example(self) -> NodeTrace:
        return self.trace_of(next(iter(self.causes)))

    def trace_of(self, node: str) -> NodeTrace:
        if node == self.like.node:
            return self.like
        node_causes = iter(self.causes[node])
        verdicts = [
            PluginResult(v.plugin, tuple(islice(node_causes, len(v.causes))))
            for v in self.like.verdicts
        ]
        return NodeTrace(node, tuple(verdicts), self.like.fits_without_nominated)

    def cause_at(self, index: int) -> Mapping[str, Cause]:
        """Return each node's counterpart of `example.causes[index]`, by node name."""
        if index not in self._cause_at:
            causes = map(itemgetter(index), self.causes.values())
            self._cause_at[index] = dict(zip(self.causes, causes, strict=True))
        return self._cause_at[index]

    @cached_property
    def _cause_at(self) -> dict[int, Mapping[str, Cause]]:
        return {}


_Row = tuple[int, str, Hashable, tuple[Cause, ...]]
"""A node's position, its name, a key that is equal for alike nodes, and its causes."""


def _group(rows: Iterable[_Row], like: Callable[[str], NodeTrace]) -> list[AlikeNodes]:
    """Group the nodes with equal keys. `like` is called with the first node of each group."""
    groups: dict[Hashable, AlikeNodes] = {}
    for place, name, key, causes in rows:
        group = groups.get(key)
        if group is None:
            group = groups[key] = AlikeNodes(like(name), {}, [])
        group.places.append(place)
        group.causes[name] = causes
    return list(groups.values())


def _rows_of(traces: Mapping[str, NodeTrace]) -> Iterator[_Row]:
    for place, (name, trace) in enumerate(traces.items()):
        key: tuple[Hashable, ...] = (trace.fits_without_nominated,)
        causes: tuple[Cause, ...] = ()
        for verdict in trace.verdicts:
            key += (_pattern_of(verdict.plugin, verdict.causes),)
            causes += verdict.causes
        yield place, name, key, causes


def _pattern_of(plugin: str, causes: Iterable[Cause]) -> Hashable:
    """Return a key that is equal for a plugin's verdicts that differ only in their amounts."""
    pattern: tuple[Hashable, ...] = (plugin,)
    for cause in causes:  # called for every node: a comprehension is slower
        pattern += (cause.pattern(),)
    return pattern


class Traces(Mapping[str, NodeTrace]):
    """The filter results of each evaluated node, by node name, in the cluster's node order."""

    def __init__(self, names: Mapping[str, object], alike: Sequence[AlikeNodes]) -> None:
        """The keys of `names` are the nodes in `alike`, in the cluster's order."""
        self._names = names
        self.alike = alike
        """The groups of nodes, in the order of their first nodes."""
        self._nodes_in: dict[frozenset[AlikeNodes], tuple[str, ...]] = {}

    @classmethod
    def of(cls, traces: Mapping[str, NodeTrace]) -> Traces:
        """Group the results of single nodes, unless they are grouped already."""
        if isinstance(traces, Traces):
            return traces
        grouped = cls(traces, _group(_rows_of(traces), traces.__getitem__))
        grouped._by_node = traces
        return grouped

    @cached_property
    def _by_node(self) -> Mapping[str, NodeTrace]:
        """The results of single nodes. Most explanations need only those of the groups."""
        return self.merge([(g, {node: g.trace_of(node) for node in g.causes}) for g in self.alike])

    def __getitem__(self, name: str) -> NodeTrace:
        if "_by_node" not in self.__dict__ and len(self.alike) <= _MAX_GROUPS_TO_SEARCH:
            for group in self.alike:
                if name in group.causes:
                    return group.trace_of(name)
        return self._by_node[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._names)

    def __len__(self) -> int:
        return len(self._names)

    def __contains__(self, name: object) -> bool:
        return name in self._names

    def keys(self) -> KeysView[str]:
        return self._names.keys()

    def values(self) -> ValuesView[NodeTrace]:
        return self._by_node.values()

    def items(self) -> ItemsView[str, NodeTrace]:
        return self._by_node.items()

    @cached_property
    def causes(self) -> Mapping[str, tuple[Cause, ...]]:
        return self.merge([(group, group.causes) for group in self.alike])

    def with_outcome(self, outcome: FilterResult) -> tuple[str, ...]:
        return self.nodes_in(group for group in self.alike if group.like.outcome is outcome)

    @cached_property
    def insufficient(self) -> Mapping[str, Mapping[str, InsufficientResource]]:
        """The nodes that have too little of each resource, by resource and node, in no order."""
        found: dict[str, dict[str, Any]] = {}
        for group in self.alike:
            for index, cause in enumerate(group.example.causes):
                if isinstance(cause, InsufficientResource):
                    found.setdefault(cause.resource, {}).update(group.cause_at(index))
        return found

    def examples(self, kind: type[C]) -> list[C]:
        """Return the causes of this type on the first node of each group."""
        return [c for group in self.alike for c in group.example.causes if isinstance(c, kind)]

    def split_by(self, *sets: Collection[str]) -> Sequence[AlikeNodes]:
        """Return the groups like `alike`, but with none that mixes a set's nodes with others."""
        if not any(sets):
            return self.alike

        def split(group: AlikeNodes) -> list[AlikeNodes]:
            keys = zip(*(map(names.__contains__, group.causes) for names in sets), strict=True)
            rows = zip(group.places, group.causes, keys, group.causes.values(), strict=True)
            return _group(rows, lambda _: group.like)

        return sorted(chain(*map(split, self.alike)), key=lambda group: group.places[0])

    def merge(self, parts: Sequence[tuple[AlikeNodes, Mapping[str, T]]]) -> Mapping[str, T]:
        """Merge the values that some groups have for their nodes, in the cluster's node order."""
        if len(parts) == 1:
            return parts[0][1]
        merged: dict[str, Any] = dict.fromkeys(self.nodes_in(group for group, _ in parts))
        for _, values in parts:
            merged.update(values)
        return merged

    def nodes_in(self, groups: Iterable[AlikeNodes]) -> tuple[str, ...]:
        wanted = frozenset(groups)
        if sum([len(group.places) for group in wanted]) == len(self):
            return self._ordered
        if wanted not in self._nodes_in:  # an explanation asks for the same groups several times
            places = sorted(chain.from_iterable(group.places for group in wanted))
            self._nodes_in[wanted] = tuple(map(self._ordered.__getitem__, places))
        return self._nodes_in[wanted]

    @cached_property
    def _ordered(self) -> tuple[str, ...]:
        return tuple(self._names)


class TracesBuilder:
    """Collects the verdicts of one plugin after another, without results for single nodes."""

    def __init__(self, nodes: Mapping[str, NodeView], common: tuple[PluginResult, ...]) -> None:
        """`common` has the verdicts that all nodes get first."""
        self._nodes = nodes
        self._common = common
        self._verdicts: list[PluginResult] = []
        """One verdict of each pattern."""
        self._numbers: dict[Hashable, tuple[int]] = {}
        """The position in `_verdicts` of each pattern."""
        self._keys: dict[NodeView, tuple[int, ...]] = dict.fromkeys(nodes.values(), ())
        """The numbers of each node's verdicts."""
        self._causes = dict.fromkeys(self._keys, NodeTrace("", common).causes)

    def add(self, plugin: str, causes: tuple[Cause, ...], nodes: Iterable[NodeView]) -> None:
        """Record that a plugin has found these causes on each of the nodes."""
        pattern = _pattern_of(plugin, causes)
        number = self._numbers.get(pattern)
        if number is None:
            number = self._numbers[pattern] = (len(self._verdicts),)
            self._verdicts.append(PluginResult(plugin, causes))
        for node in nodes:
            self._keys[node] += number
            self._causes[node] += causes

    def build(self, exceptions: Mapping[str, NodeTrace]) -> Traces:
        """Return the results. For the nodes in `exceptions`, those replace the recorded ones."""
        for unused, (name, trace) in enumerate(exceptions.items(), len(self._verdicts)):
            node = self._nodes[name]
            self._keys[node], self._causes[node] = (unused,), trace.causes  # a group of its own

        def like(name: str) -> NodeTrace:
            if name in exceptions:
                return exceptions[name]
            verdicts = [self._verdicts[number] for number in self._keys[self._nodes[name]]]
            return NodeTrace("", (*self._common, *verdicts))

        rows = zip(count(), self._nodes, self._keys.values(), self._causes.values())
        return Traces(self._nodes, _group(rows, like))
