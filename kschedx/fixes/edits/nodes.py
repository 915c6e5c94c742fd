"""Edits of nodes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar, Final

from kschedx.api.node import Node, Taint
from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU, MEMORY, PODS, exact, show
from kschedx.api.record import replace
from kschedx.cluster.daemon_pods import first_pods
from kschedx.cluster.new_nodes import twin
from kschedx.cluster.node_drivers import drivers_objects
from kschedx.cluster.references import ObjectIdentity
from kschedx.cluster.views import ClusterView, NodeView
from kschedx.fixes.commands import in_order, kubectl
from kschedx.fixes.edits.edit import KUBELET, NODE_OWNER, Cost, Edit, Step

_NAMED: Final = 3
"""Up to so many nodes are named; more are counted, and selected by their labels."""


class NodeEdit(Edit):
    """Base of all edits of one node."""

    cost: ClassVar[Cost] = Cost.NODE_CHANGED
    node: str

    @property
    def ask(self) -> str:
        return NODE_OWNER

    def changed(self, node: Node) -> Node:
        """The node after the edit."""
        raise NotImplementedError

    def command(self) -> str:
        """The kubectl command that makes the edit."""
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects([self.changed(cluster.nodes[self.node].node)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = ObjectIdentity("Node", "", self.node)
        return Step(self.code, self.message, target, command=self.command())


class Uncordon(NodeEdit):
    """The node takes new pods again."""

    code: ClassVar[str] = "uncordon"
    cost: ClassVar[Cost] = Cost.REPAIRED

    @property
    def message(self) -> str:
        return f"uncordon {self.node}"

    def changed(self, node: Node) -> Node:
        return node.cordoned(unschedulable=False)

    def command(self) -> str:
        return kubectl("uncordon", self.node)


class RemoveTaint(NodeEdit):
    """The node loses one taint."""

    code: ClassVar[str] = "remove-taint"
    key: str
    value: str
    effect: str

    @property
    def taint(self) -> Taint:
        return Taint(self.key, self.value, self.effect)

    @property
    def message(self) -> str:
        return f"remove taint {self.taint} from {self.node}"

    def changed(self, node: Node) -> Node:
        return node.without_taint(self.taint)

    def command(self) -> str:
        return kubectl("taint", "nodes", self.node, f"{self.taint}-")


class LabelNode(NodeEdit):
    """The node gets a label, or another value of it."""

    code: ClassVar[str] = "label-node"
    key: str
    value: str

    @property
    def ask(self) -> str:
        return f"{NODE_OWNER} whether {self.node} has {self.key}={self.value}"

    @property
    def message(self) -> str:
        return f"label {self.node} {self.key}={self.value}"

    def changed(self, node: Node) -> Node:
        return node.with_label(self.key, self.value)

    def command(self) -> str:
        return kubectl("label", "nodes", self.node, f"{self.key}={self.value}", "--overwrite")


class RaiseMaxPods(NodeEdit):
    """The node takes more pods."""

    code: ClassVar[str] = "raise-max-pods"
    before: int
    after: int

    @property
    def message(self) -> str:
        return f"raise the kubelet's maxPods on {self.node} from {self.before} to {self.after}"

    def changed(self, node: Node) -> Node:
        return node.with_room(PODS, exact(PODS, self.after))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        patch = ({"op": "add", "path": "/maxPods", "value": self.after},)
        return Step(self.code, self.message, ObjectIdentity(KUBELET, "", self.node), patch)


class LabelNodes(Edit):
    """All nodes that lack a label get it."""

    code: ClassVar[str] = "label-nodes"
    cost: ClassVar[Cost] = Cost.NODE_CHANGED
    key: str
    values: tuple[tuple[str, str], ...]
    """(node, value), in the cluster's order."""
    source: str
    """The label, or "name", that each node's value is copied from."""

    @property
    def ask(self) -> str:
        return NODE_OWNER

    @property
    def message(self) -> str:
        nodes = [node for node, _ in self.values]
        named = ", ".join(nodes[:-1]) + f" and {nodes[-1]}" if len(nodes) > 1 else nodes[0]
        if len(nodes) > _NAMED:
            named = f"{len(nodes)} nodes"
        values = " or ".join(self._by_value())
        return f"label {named} {self.key}={values} (copied from {self.source})"

    def _by_value(self) -> dict[str, list[str]]:
        nodes: dict[str, list[str]] = {}
        for node, value in self.values:
            nodes.setdefault(value, []).append(node)
        return nodes

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects(
            cluster.nodes[node].node.with_label(self.key, value) for node, value in self.values
        )

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        commands = []
        for value, nodes in self._by_value().items():
            of = f"{self.source}={value},"
            which = nodes if len(nodes) <= _NAMED else ("-l", f"{of}!{self.key}")
            commands.append(kubectl("label", "nodes", *which, f"{self.key}={value}"))
        return Step(self.code, self.message, command=in_order(commands))


class AddNode(Edit):
    """One more node like an existing one, without any pods yet."""

    code: ClassVar[str] = "add-node"
    cost: ClassVar[Cost] = Cost.NODE_ADDED
    like: str
    cpu_milli: int
    memory_bytes: int
    labels: tuple[tuple[str, str], ...] = ()
    """Labels that differ."""
    untainted: bool = False
    """It has none of the taints."""
    room: tuple[tuple[str, int], ...] = ()
    """What it needs at least, by resource, if not the size of the existing node."""

    @property
    def ask(self) -> str:
        return NODE_OWNER

    @classmethod
    def of(
        cls, like: NodeView, labels: tuple[tuple[str, str], ...] = (), *, untainted: bool = False
    ) -> AddNode:
        """A node like this one, and how it differs."""
        size = like.allocatable.get(CPU, 0), like.allocatable.get(MEMORY, 0)
        return cls(like.name, *size, labels, untainted)

    def with_room_for(self, asked: Mapping[str, int], cluster: ClusterView) -> AddNode:
        """The node large enough for a pod, beside the pods that every node runs."""
        bare = self.apply_to_cluster(cluster)
        taken, size = bare.nodes[self.name].requested, cluster.nodes[self.like].allocatable
        needed = [(name, amount + taken.get(name, 0)) for name, amount in sorted(asked.items())]
        return replace(self, room=tuple(each for each in needed if each[1] > size.get(each[0], 0)))

    @property
    def name(self) -> str:
        return f"new-like-{self.like}"

    @property
    def differences(self) -> int:
        """How far it is from the existing node."""
        return len(self.room) + len(self.labels) + self.untainted

    @property
    def message(self) -> str:
        size = f" ({show(CPU, self.cpu_milli)} cpu, {show(MEMORY, self.memory_bytes)})"
        but = [f"with {key}={value}" for key, value in self.labels]
        if self.room:
            least = (f"at least {exact(name, amount)} {name}" for name, amount in self.room)
            but.append(f"with {' and '.join(least)}")
        if self.untainted:
            but.append("without its taints")
        different = f", but {' and '.join(but)}" if but else ""
        return f"add one node like {self.like}{size}{different}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        node = twin(cluster.nodes[self.like].node, self.name)
        for key, value in self.labels:
            node = node.with_label(key, value)
        for resource, amount in self.room:
            node = node.with_room(resource, exact(resource, amount))
        for taint in node.spec.taints if self.untainted else ():
            node = node.without_taint(taint)
        like = cluster.nodes[self.like]
        return cluster.with_objects(
            [
                node,
                *first_pods(node, like, cluster),
                *drivers_objects(self.name, self.like, cluster.snapshot),
            ]
        )
