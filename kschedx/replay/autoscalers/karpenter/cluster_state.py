"""The nodes that Karpenter tracks, kept up to date from one snapshot to the next.

Karpenter pairs each Node with its NodeClaim by their provider ID, and the pair with its pods is a
`StateNode`. A simulation replays Karpenter on many snapshots of a cluster that differ in only a few
objects. `ClusterState` therefore rebuilds only the StateNodes that have changed, and the others
keep whatever has been cached for them.

Upstream: sigs.k8s.io/karpenter pkg/controllers/state/cluster.go (v1.15.0).
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from operator import attrgetter
from typing import Any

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


class StateNodes(Record):
    """The nodes and launched NodeClaims at one moment."""

    by_id: Mapping[str, StateNode]
    """The nodes by provider ID, in no particular order."""
    groupings: LazyDict[Any, Grouping[Any, StateNode]] = field(
        default_factory=lambda: LazyDict(Grouping)
    )
    """The indexes behind `group_nodes`. All `StateNodes` from one `ClusterState` share them."""

    def group_nodes[G: Hashable](
        self, groups_of: Callable[[StateNode], Collection[G]]
    ) -> Mapping[G, AbstractSet[str]]:
        """Return the nodes' provider IDs by group. `groups_of(node)` lists a node's groups."""
        return self.groupings[groups_of].keys_by_group(self.by_id)

    def sorted_by_name(self, ids: Iterable[str]) -> list[StateNode]:
        """Return the nodes with these provider IDs, sorted by name."""
        return sorted(map(self.by_id.__getitem__, sorted(ids)), key=attrgetter("name"))

    @property
    def starting_ids(self) -> AbstractSet[str]:
        """The provider IDs of the nodes that are not initialized yet."""
        return self.group_nodes(_is_initialized).get(False, frozenset())

    @property
    def deleting_ids(self) -> AbstractSet[str]:
        """The provider IDs of the nodes that are being deleted."""
        return self.group_nodes(_is_being_deleted).get(True, frozenset())


# These two are for `StateNodes.group_nodes`, so they return the node's one group in a tuple.
def _is_initialized(node: StateNode) -> tuple[bool]:
    return (node.initialized,)


def _is_being_deleted(node: StateNode) -> tuple[bool]:
    return (node.is_being_deleted,)


class _Index[T]:
    """Looks up objects of one kind by the value of a field, such as pods by their node's name."""

    def __init__(self, value_of: Callable[[T], str]) -> None:
        self._value_of = value_of
        self._grouping = Grouping[str, T](lambda item: (value_of(item),))
        self._order = KeyOrder()
        self._items: Mapping[str, T] = {}

    def switch_to(self, items: Mapping[str, T]) -> set[str]:
        """Index `items` instead of the previous objects, and return the affected field values.

        A value is affected if an object with that value was added, removed or changed.
        """
        keys = changed_keys(self._items, items)
        previous_items = self._items
        self._items = items
        charge_work(Units.NODE_OR_POD_PASSED * len(keys))
        old_and_new = (*map(previous_items.get, keys), *map(items.get, keys))
        return set(map(self._value_of, filter(None, old_and_new)))

    def all(self, value: str) -> list[T]:
        """Return the objects whose field has this value, in the snapshot's order."""
        keys = self._grouping.keys_by_group(self._items).get(value, ())
        return [self._items[key] for key in self._order.sort(keys, self._items)]

    def last(self, value: str) -> T | None:
        return next(reversed(self.all(value)), None)


class ClusterState:
    """Builds the `StateNodes` of successive snapshots. An unchanged node keeps its StateNode."""

    def __init__(self) -> None:
        self._latest = StateNodes({})
        self._pods = _Index[Pod](attrgetter("spec.node_name"))
        self._claims = _Index[NodeClaim](attrgetter("status.provider_id"))
        self._nodes = _Index(_provider_id)

    def nodes(self, snapshot: Snapshot, pods: Mapping[str, Pod]) -> StateNodes:
        """Return all nodes and launched NodeClaims with their pods, as Karpenter tracks them.

        The pods are taken from `pods`, and not from the snapshot.
        """
        nodes = snapshot.all(Node)
        changed_ids = self._nodes.switch_to(nodes) | self._claims.switch_to(snapshot.all(NodeClaim))
        for node_name in self._pods.switch_to(pods):
            if node_name in nodes:
                changed_ids.add(_provider_id(nodes[node_name]))

        rebuilt = {}
        # The empty ID belongs to nodes that are not tracked yet and to NodeClaims not launched yet.
        for provider_id in sorted(changed_ids - {""}):
            node = self._nodes.last(provider_id)
            claim = self._claims.last(provider_id)
            node_pods = self._pods.all(node.name) if node else ()
            if node or claim:
                active_pods = [pod for pod in node_pods if not pod.terminal]
                rebuilt[provider_id] = StateNode(node, claim, active_pods)
        removed_ids = changed_ids - rebuilt.keys()
        by_id = updated_mapping(self._latest.by_id, rebuilt, removed_ids)
        self._latest = replace(self._latest, by_id=by_id)
        return self._latest

    @property
    def pods_without_node(self) -> Sequence[Pod]:
        """The pods without a `nodeName`, among those passed to the last call of `nodes`."""
        return self._pods.all("")


def _provider_id(node: Node) -> str:
    """Return the ID by which Karpenter tracks a node; "" if it does not track the node yet."""
    labels = node.metadata.labels
    awaits_labels = not labels.get(INSTANCE_TYPE) and not labels.get(INITIALIZED)
    # Karpenter waits until a node of its own has a provider ID and its instance type label.
    if labels.get(NODE_POOL) and (not node.spec.provider_id or awaits_labels):
        return ""
    return node.spec.provider_id or node.name
