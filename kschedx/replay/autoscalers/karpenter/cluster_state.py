"""The nodes that Karpenter tracks, kept up to date from one snapshot to the next.

Upstream: sigs.k8s.io/karpenter pkg/controllers/state/cluster.go (v1.15.0).
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from operator import attrgetter
from typing import Any, Generic, TypeVar

from kschedx.base.caching import LazyDict
from kschedx.base.overlay import Grouping, KeyOrder, changed_keys, updated_mapping
from kschedx.base.record import Record, field, replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.karpenter import NodeClaim
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.ecosystem.karpenter import INITIALIZED, INSTANCE_TYPE, NODE_POOL
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.state import StateNode

G = TypeVar("G", bound=Hashable)
T = TypeVar("T")


class StateNodes(Record):
    """The nodes and launched NodeClaims at one moment."""

    by_id: Mapping[str, StateNode]
    """The machines by provider ID, in no order."""
    groupings: LazyDict[Any, Grouping[Any, StateNode]] = field(
        default_factory=lambda: LazyDict(Grouping)
    )
    """The indexes, which the moments of one cluster share."""

    def grouped(
        self, groups_of: Callable[[StateNode], Collection[G]]
    ) -> Mapping[G, AbstractSet[str]]:
        return self.groupings[groups_of].of(self.by_id)

    def by_name(self, ids: Iterable[str]) -> list[StateNode]:
        return sorted(map(self.by_id.__getitem__, sorted(ids)), key=attrgetter("name"))

    @property
    def starting(self) -> AbstractSet[str]:
        return self.grouped(_is_initialized).get(False, frozenset())

    @property
    def being_deleted(self) -> AbstractSet[str]:
        return self.grouped(_is_being_deleted).get(True, frozenset())


def _is_initialized(node: StateNode) -> tuple[bool]:
    return (node.initialized,)


def _is_being_deleted(node: StateNode) -> tuple[bool]:
    return (node.is_being_deleted,)


class _Index(Generic[T]):
    """The objects of one kind by one of their fields, in the snapshot's order."""

    def __init__(self, value_of: Callable[[T], str]) -> None:
        self._value_of = value_of
        self._grouping = Grouping[str, T](lambda item: (value_of(item),))
        self._order = KeyOrder()
        self._items: Mapping[str, T] = {}

    def follow(self, items: Mapping[str, T]) -> set[str]:
        """Switch to these objects, and return the values whose objects have changed."""
        keys = changed_keys(self._items, items)
        before = self._items
        self._items = items
        charge_work(Units.NODE_OR_POD_PASSED * len(keys))
        versions = (*map(before.get, keys), *map(items.get, keys))
        return set(map(self._value_of, filter(None, versions)))

    def all(self, value: str) -> list[T]:
        keys = self._grouping.of(self._items).get(value, ())
        return [self._items[key] for key in self._order.sort(keys, self._items)]

    def last(self, value: str) -> T | None:
        return next(reversed(self.all(value)), None)


class ClusterState:
    """The nodes of one snapshot after another. A node that has not changed keeps its StateNode."""

    def __init__(self) -> None:
        self._known = StateNodes({})
        self._pods = _Index[Pod](attrgetter("spec.node_name"))
        self._claims = _Index[NodeClaim](attrgetter("status.provider_id"))
        self._nodes = _Index(_provider_id)

    def nodes(self, snapshot: Snapshot, pods: Mapping[str, Pod]) -> StateNodes:
        """Return all nodes and launched NodeClaims with their pods, as Karpenter tracks them."""
        nodes = snapshot.all(Node)
        ids = self._nodes.follow(nodes) | self._claims.follow(snapshot.all(NodeClaim))
        ids.update(_provider_id(nodes[name]) for name in self._pods.follow(pods) if name in nodes)
        changed = {}
        for key in sorted(ids - {""}):
            node = self._nodes.last(key)
            claim = self._claims.last(key)
            there = self._pods.all(node.name) if node else ()
            if node or claim:
                changed[key] = StateNode(node, claim, [pod for pod in there if not pod.terminal])
        by_id = updated_mapping(self._known.by_id, changed, ids - changed.keys())
        self._known = replace(self._known, by_id=by_id)
        return self._known

    @property
    def pods_without_node(self) -> Sequence[Pod]:
        """Those of the pods of the last call of `nodes`."""
        return self._pods.all("")


def _provider_id(node: Node) -> str:
    """Return what Karpenter tracks a node by; "" if it does not track it yet."""
    labels = node.metadata.labels
    starting = not labels.get(INSTANCE_TYPE) and not labels.get(INITIALIZED)
    if labels.get(NODE_POOL) and (not node.spec.provider_id or starting):
        return ""
    return node.spec.provider_id or node.name
