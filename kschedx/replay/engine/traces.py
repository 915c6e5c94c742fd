"""Record why each node accepts or rejects a pod.

A "trace" is the result of all filter plugins for one pod on one node. It has a "verdict" for each
plugin that did not accept the pod, and each verdict lists its causes, such as too little cpu.
Outcomes are ordered from best to worst: FITS < NOT_CHECKED < UNSCHEDULABLE < UNRESOLVABLE.

Thousands of nodes reject a pod in only a few ways, so `Traces` stores them in groups whose causes
differ only in amounts, such as the free cpu. Whatever does not depend on the amounts is worked out
once for each group instead of once for each node.
"""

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
from functools import cached_property
from itertools import chain, count, islice
from operator import itemgetter
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.engine.causes.cause import FITS, NOT_CHECKED, Cause, FilterResult
from kschedx.replay.engine.causes.room import InsufficientResource

_MAX_GROUPS_TO_SEARCH: Final = 64
"""Up to this many groups, a lookup searches the groups instead of building every node's trace."""


class PluginResult(Record):
    """The result of one scheduler plugin that did not accept a pod."""

    plugin: str
    causes: tuple[Cause, ...]

    @property
    def outcome(self) -> FilterResult:
        """The worst outcome among the plugin's causes."""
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
    def reported_verdict(self) -> PluginResult | None:
        """The verdict that the real scheduler reports, which is the first rejection.

        If no plugin rejects the pod, this is the first verdict that says "not checked". It is None
        if all plugins accept the pod.
        """
        if len(self.verdicts) > 1:  # a single verdict is the result, whatever its outcome
            for verdict in self.verdicts:
                if verdict.outcome > NOT_CHECKED:  # a rejection
                    return verdict
        return self.verdicts[0] if self.verdicts else None

    @property
    def outcome(self) -> FilterResult:
        first = self.reported_verdict
        return FITS if first is None else first.outcome


class AlikeNodes(Record, dict=True, eq=False):
    """A group of nodes with the same causes in the same order, apart from the amounts in them."""

    template_trace: NodeTrace
    """A template for the traces of the group's nodes: it has the same plugins and kinds of causes.

    Do not rely on its node name or its amounts. Use `first_trace` or `trace_of` for those.
    """
    causes_by_node: dict[str, tuple[Cause, ...]]
    """The causes on each node, by node name, in the cluster's node order."""
    positions: list[int]
    """The position of each of these nodes among all evaluated nodes."""

    @cached_property
    def first_trace(self) -> NodeTrace:
        """The trace of the group's first node."""
        return self.trace_of(next(iter(self.causes_by_node)))

    def trace_of(self, node: str) -> NodeTrace:
        """Build the trace of one node of the group from the template and the node's own causes."""
        if node == self.template_trace.node:
            return self.template_trace
        # The node's causes are stored flat. Each plugin takes as many as it has in the template.
        node_causes = iter(self.causes_by_node[node])
        verdicts = [
            PluginResult(verdict.plugin, tuple(islice(node_causes, len(verdict.causes))))
            for verdict in self.template_trace.verdicts
        ]
        return NodeTrace(node, tuple(verdicts), self.template_trace.fits_without_nominated)

    def cause_at(self, index: int) -> Mapping[str, Cause]:
        """Return each node's counterpart of `first_trace.causes[index]`, by node name."""
        if index not in self._cause_at:
            causes = map(itemgetter(index), self.causes_by_node.values())
            self._cause_at[index] = dict(zip(self.causes_by_node, causes, strict=True))
        return self._cause_at[index]

    @cached_property
    def _cause_at(self) -> dict[int, Mapping[str, Cause]]:
        return {}


_Row = tuple[int, str, Hashable, tuple[Cause, ...]]
"""A node's position, its name, a key that is equal for alike nodes, and its causes."""


def _group_nodes(rows: Iterable[_Row], template_of: Callable[[str], NodeTrace]) -> list[AlikeNodes]:
    """Group the nodes with equal keys.

    `template_of` is called with the name of each group's first node, and gives
    `AlikeNodes.template_trace`.
    """
    groups: dict[Hashable, AlikeNodes] = {}
    for position, name, key, causes in rows:
        group = groups.get(key)
        if group is None:
            group = groups[key] = AlikeNodes(template_of(name), {}, [])
        group.positions.append(position)
        group.causes_by_node[name] = causes
    return list(groups.values())


def _rows_of(traces: Mapping[str, NodeTrace]) -> Iterator[_Row]:
    for position, (name, trace) in enumerate(traces.items()):
        key: tuple[Hashable, ...] = (trace.fits_without_nominated,)
        causes: tuple[Cause, ...] = ()
        for verdict in trace.verdicts:
            key += (_pattern_of(verdict.plugin, verdict.causes),)
            causes += verdict.causes
        yield position, name, key, causes


def _pattern_of(plugin: str, causes: Iterable[Cause]) -> Hashable:
    """Return a key that is equal for a plugin's verdicts that differ only in their amounts."""
    pattern: tuple[Hashable, ...] = (plugin,)
    for cause in causes:  # called for every node: a comprehension is slower
        pattern += (cause.grouping_key(),)
    return pattern


class Traces(Mapping[str, NodeTrace]):
    """The filter results of each evaluated node, by node name, in the cluster's node order."""

    def __init__(self, names: Mapping[str, object], alike: Sequence[AlikeNodes]) -> None:
        """`alike` has the groups. The keys of `names` are their nodes, in the cluster's order."""
        self._names = names
        self.alike = alike
        """The groups of nodes, in the order of their first nodes."""
        self._nodes_in: dict[frozenset[AlikeNodes], tuple[str, ...]] = {}

    @classmethod
    def of(cls, traces: Mapping[str, NodeTrace]) -> Traces:
        """Group the results of single nodes, unless they are grouped already."""
        if isinstance(traces, Traces):
            return traces
        grouped = cls(traces, _group_nodes(_rows_of(traces), traces.__getitem__))
        grouped._by_node = traces
        return grouped

    @cached_property
    def _by_node(self) -> Mapping[str, NodeTrace]:
        """The trace of every node. It is built late, as most explanations need only the groups."""
        traces_by_group = []
        for group in self.alike:
            traces = {node: group.trace_of(node) for node in group.causes_by_node}
            traces_by_group.append((group, traces))
        return self.merge(traces_by_group)

    def __getitem__(self, name: str) -> NodeTrace:
        has_built_all_traces = "_by_node" in self.__dict__  # where cached_property stores them
        if not has_built_all_traces and len(self.alike) <= _MAX_GROUPS_TO_SEARCH:
            for group in self.alike:
                if name in group.causes_by_node:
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
    def causes_by_node(self) -> Mapping[str, tuple[Cause, ...]]:
        """The causes on each node, by node name."""
        return self.merge([(group, group.causes_by_node) for group in self.alike])

    def nodes_with_outcome(self, outcome: FilterResult) -> tuple[str, ...]:
        """Return the names of the nodes that have this outcome, in the cluster's order."""
        return self.nodes_in(
            group for group in self.alike if group.template_trace.outcome is outcome
        )

    @cached_property
    def insufficient_by_resource(self) -> Mapping[str, Mapping[str, InsufficientResource]]:
        """The causes that report too little of a resource, by resource and node, in no order."""
        by_resource: dict[str, dict[str, Any]] = {}
        for group in self.alike:
            for index, cause in enumerate(group.first_trace.causes):
                if isinstance(cause, InsufficientResource):
                    by_resource.setdefault(cause.resource, {}).update(group.cause_at(index))
        return by_resource

    def example_causes[C: Cause](self, kind: type[C]) -> list[C]:
        """Return the causes of this type on the first node of each group."""
        return [c for group in self.alike for c in group.first_trace.causes if isinstance(c, kind)]

    def split_by(self, *sets: Collection[str]) -> Sequence[AlikeNodes]:
        """Return the groups of `alike`, split further by the given sets of node names.

        Each resulting group is either entirely inside or entirely outside each of the sets.
        """
        if not any(sets):
            return self.alike

        def split(group: AlikeNodes) -> list[AlikeNodes]:
            # A node's key has one bool for each set, which tells whether the node is in that set.
            memberships = (map(names.__contains__, group.causes_by_node) for names in sets)
            keys = zip(*memberships, strict=True)
            rows = zip(
                group.positions,
                group.causes_by_node,
                keys,
                group.causes_by_node.values(),
                strict=True,
            )
            return _group_nodes(rows, lambda _: group.template_trace)

        return sorted(chain(*map(split, self.alike)), key=lambda group: group.positions[0])

    def merge[T](self, parts: Sequence[tuple[AlikeNodes, Mapping[str, T]]]) -> Mapping[str, T]:
        """Merge pairs of (group, value by node name) into one mapping in the cluster's order."""
        if len(parts) == 1:
            _, values = parts[0]
            return values
        # Inserting the keys first fixes their order.
        merged: dict[str, Any] = dict.fromkeys(self.nodes_in(group for group, _ in parts))
        for _, values in parts:
            merged.update(values)
        return merged

    def nodes_in(self, groups: Iterable[AlikeNodes]) -> tuple[str, ...]:
        """Return the names of the nodes in these groups, in the cluster's order."""
        wanted = frozenset(groups)
        if sum([len(group.positions) for group in wanted]) == len(self):
            return self._names_in_order
        if wanted not in self._nodes_in:  # an explanation asks for the same groups several times
            positions = sorted(chain.from_iterable(group.positions for group in wanted))
            self._nodes_in[wanted] = tuple(map(self._names_in_order.__getitem__, positions))
        return self._nodes_in[wanted]

    @cached_property
    def _names_in_order(self) -> tuple[str, ...]:
        return tuple(self._names)


class TracesBuilder:
    """Collects the verdicts of one plugin after another, and groups the nodes at the end.

    This avoids creating a `NodeTrace` for every node. Verdicts that differ only in their amounts
    have the same "pattern" and get the same number. Nodes with the same numbers form a group.
    """

    def __init__(self, nodes: Mapping[str, NodeView], common: tuple[PluginResult, ...]) -> None:
        """`common` has the verdicts that all nodes get first."""
        self._nodes = nodes
        self._common = common
        self._verdicts: list[PluginResult] = []
        """One verdict of each pattern."""
        self._numbers: dict[Hashable, tuple[int]] = {}
        """The index in `_verdicts` of each pattern, as a 1-tuple that can be appended to a key."""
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
        """Return the grouped traces of all nodes.

        `exceptions` has finished traces by node name, which replace what `add` has recorded.
        """
        for unused_number, (name, trace) in enumerate(exceptions.items(), len(self._verdicts)):
            node = self._nodes[name]
            self._keys[node] = (unused_number,)  # gives the node a group of its own
            self._causes[node] = trace.causes

        def template_of(name: str) -> NodeTrace:
            if name in exceptions:
                return exceptions[name]
            verdicts = [self._verdicts[number] for number in self._keys[self._nodes[name]]]
            return NodeTrace("", (*self._common, *verdicts))

        rows = zip(count(), self._nodes, self._keys.values(), self._causes.values())
        return Traces(self._nodes, _group_nodes(rows, template_of))
