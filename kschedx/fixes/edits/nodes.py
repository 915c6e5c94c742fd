"""Edits of nodes."""

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar, Final, Self

from kschedx.api.devices import ResourceSlice
from kschedx.api.node import Node, Taint
from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, exact, show
from kschedx.api.quantity import amount as amount_of
from kschedx.api.record import replace
from kschedx.api.words import few_names, format_count, join_names
from kschedx.cluster.claims import bound_volumes
from kschedx.cluster.daemon_pods import first_pods
from kschedx.cluster.names import domain_word
from kschedx.cluster.new_nodes import (
    clone_node,
    drivers_objects,
    lasting_taints,
    per_node_labels,
    resources_of_devices,
)
from kschedx.cluster.node_kinds import is_dedicated_control_plane, is_local
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import ZONE
from kschedx.cluster.references import ObjectIdentity
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.node_groups import GROUP_LABELS
from kschedx.ecosystem.node_kinds import MACHINE_LABELS, OS_LABELS, POOL_LABELS, PROVIDER_TAINTS
from kschedx.ecosystem.taints import CONTROL_PLANE, LEAVING
from kschedx.fixes.commands import join_commands, kubectl
from kschedx.fixes.edits.edit import KUBELET, NODE_OWNER, Cost, Edit, Step, Wording
from kschedx.fixes.edits.placement import is_hard

_MAX_NAMED_NODES: Final = 3
"""With more nodes, a message gives their number and a command selects them by label."""


NEW_DOMAIN: Final = "another-than-"
"""The prefix of a made-up label value for a new zone or other domain: "another-than-zone-a"."""
_ROUND_AMOUNTS: Final = {CPU: 1000, MEMORY: 1 << 30, EPHEMERAL_STORAGE: 1 << 30}


class NodeEdit(Edit):
    """Base class of the edits of one node."""

    cost: ClassVar[Cost] = Cost.NODE_CHANGED
    fixed_caveats: ClassVar[tuple[str, ...]] = ("Whoever runs the nodes must agree.",)
    node: str

    @property
    def ask(self) -> str:
        return NODE_OWNER

    def apply_to_node(self, node: Node) -> Node:
        raise NotImplementedError

    def command(self) -> str:
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects([self.apply_to_node(cluster.nodes[self.node].node)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = ObjectIdentity("Node", "", self.node)
        return Step(self.code, self.message, target, command=self.command())


class Uncordon(NodeEdit):
    """An edit that uncordons a node."""

    code: ClassVar[str] = "uncordon"
    cost: ClassVar[Cost] = Cost.REPAIRED
    tells_effect: ClassVar[bool] = True
    fixed_caveats: ClassVar[tuple[str, ...]] = ()

    @property
    def message(self) -> str:
        return f"uncordon {self.node}"

    def describe(self, words: Wording) -> str:
        if is_dedicated_control_plane(self.node, words.cluster):
            fits = " The pod then fits there." if words.alone else ""
            return f"Uncordon {self.node}, if the control plane may run workloads.{fits}"
        if not words.alone:
            return f"Uncordon {self.node}, if it can be used again."
        return (
            f"Find out why {self.node} was cordoned. If it can be used again, the pod fits there."
        )

    def describe_with(self, others: Sequence[Self], words: Wording) -> str:
        nodes = few_names([each.node for each in (self, *others)])
        return f"Uncordon {nodes}, if they can be used again."

    def apply_to_node(self, node: Node) -> Node:
        return node.with_cordon(unschedulable=False)

    def command(self) -> str:
        return kubectl("uncordon", self.node)


class RemoveTaint(NodeEdit):
    """An edit that removes one taint from a node."""

    code: ClassVar[str] = "remove-taint"
    fixed_caveats: ClassVar[tuple[str, ...]] = (
        "Any pod may then use that node, so whoever runs it must agree.",
    )
    key: str
    value: str
    effect: str

    @property
    def taint(self) -> Taint:
        return Taint(self.key, self.value, self.effect)

    @property
    def message(self) -> str:
        return f"remove taint {self.taint} from {self.node}"

    def describe(self, words: Wording) -> str:
        return f"Remove the taint {self.taint} from {self.node}."

    def apply_to_node(self, node: Node) -> Node:
        return node.without_taint(self.taint)

    def command(self) -> str:
        return kubectl("taint", "nodes", self.node, f"{self.taint}-")


class LabelNode(NodeEdit):
    """An edit that adds a label to a node, or changes its value."""

    code: ClassVar[str] = "label-node"
    fixed_caveats: ClassVar[tuple[str, ...]] = ()
    key: str
    value: str

    @property
    def ask(self) -> str:
        return f"{NODE_OWNER} whether {self.node} has {self.key}={self.value}"

    @property
    def message(self) -> str:
        return f"label {self.node} {self.key}={self.value}"

    def describe(self, words: Wording) -> str:
        return f"Label {self.node} with {self.key}={self.value}, if that is true of it."

    def apply_to_node(self, node: Node) -> Node:
        return node.with_label(self.key, self.value)

    def command(self) -> str:
        return kubectl("label", "nodes", self.node, f"{self.key}={self.value}", "--overwrite")


class RaiseMaxPods(NodeEdit):
    """An edit that raises the kubelet's maxPods on a node."""

    code: ClassVar[str] = "raise-max-pods"
    before: int
    after: int

    @property
    def message(self) -> str:
        return f"raise the kubelet's maxPods on {self.node} from {self.before} to {self.after}"

    def describe(self, words: Wording) -> str:
        return f"Raise maxPods on {self.node} from {self.before} to {self.after} in the kubelet configuration, and restart the kubelet."

    def apply_to_node(self, node: Node) -> Node:
        return node.with_capacity(PODS, exact(PODS, self.after))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        patch = ({"op": "add", "path": "/maxPods", "value": self.after},)
        return Step(self.code, self.message, ObjectIdentity(KUBELET, "", self.node), patch)


class LabelNodes(Edit):
    """An edit that adds a label to the nodes that lack it."""

    code: ClassVar[str] = "label-nodes"
    ask: ClassVar[str] = NODE_OWNER
    cost: ClassVar[Cost] = Cost.NODE_CHANGED
    fixed_caveats: ClassVar[tuple[str, ...]] = ("Whoever runs the nodes must agree.",)
    key: str
    values: tuple[tuple[str, str], ...]
    """The label's value for each node, as (node, value), in the cluster's order."""
    source: str
    """The label from which each node's value is copied, or "name" for the node's name."""

    @property
    def message(self) -> str:
        nodes = [node for node, _ in self.values]
        named = join_names(nodes) if len(nodes) <= _MAX_NAMED_NODES else f"{len(nodes)} nodes"
        values = " or ".join(self._by_value())
        return f"label {named} {self.key}={values} (copied from {self.source})"

    def describe(self, words: Wording) -> str:
        nodes = few_names([node for node, _ in self.values])
        source = "its name" if self.source == "name" else f"the label {self.source}"
        return f"Give {nodes} the label {self.key}, with the value of {source}."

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
            which = nodes if len(nodes) <= _MAX_NAMED_NODES else ("-l", f"{of}!{self.key}")
            commands.append(kubectl("label", "nodes", *which, f"{self.key}={value}"))
        return Step(self.code, self.message, command=join_commands(commands))


class AddNode(Edit):
    """An edit that adds a copy of an existing node.

    The new node is empty, except for pods that run on every node, such as DaemonSet pods.
    """

    code: ClassVar[str] = "add-node"
    ask: ClassVar[str] = NODE_OWNER
    cost: ClassVar[Cost] = Cost.NODE_ADDED
    tells_effect: ClassVar[bool] = True
    like: str
    cpu_milli: int
    memory_bytes: int
    labels: tuple[tuple[str, str], ...] = ()
    """The labels in which the new node differs from the node that it copies."""
    untainted: bool = False
    room: tuple[tuple[str, int], ...] = ()
    """The resources that must be larger on the new node than on the node that it copies.

    Each is given as (resource, allocatable amount), rounded up to whole cores or Gi.
    """
    worker: bool = False
    """Whether the new node is a worker that is copied from a control plane node."""
    number: int = 1
    """The number that tells several copies of the same node apart."""
    for_volumes: bool = False
    """Whether the node is meant for a pod whose volume ties it to the zone of the copied node."""
    like_is_leaving: bool = False
    """Whether the copied node's only taints say that it is about to be removed."""

    @classmethod
    def of(
        cls, like: NodeView, labels: tuple[tuple[str, str], ...] = (), *, untainted: bool = False
    ) -> Self:
        """Create the edit that adds a node like this one, with the given differences."""
        size = like.allocatable.get(CPU, 0), like.allocatable.get(MEMORY, 0)
        tainted = any(taint.key in LEAVING for taint in like.node.spec.taints)
        leaving = tainted and not lasting_taints(like.node)
        return cls(like.name, *size, labels, untainted, like_is_leaving=leaving)

    def with_capacity_for(self, asked: Mapping[str, int], cluster: ClusterView) -> Self:
        """Return this edit with the new node made large enough for the requests in `asked`.

        The node also gets room for its DaemonSet pods.
        """
        bare = self.apply_to_cluster(cluster)
        taken, size = bare.nodes[self.name].requested, cluster.nodes[self.like].allocatable
        size = {**resources_of_devices(self.like, cluster.snapshot), **size}
        needed = [(name, amount + taken.get(name, 0)) for name, amount in sorted(asked.items())]
        room = (
            (name, amount + -amount % _ROUND_AMOUNTS.get(name, 1))
            for name, amount in needed
            if amount > size.get(name, 0)
        )
        return replace(self, room=tuple(room))

    def provider_taints(self, like: Node) -> tuple[Taint, ...]:
        """Return the taints that the cloud provider adds to a node with the new node's labels."""
        return tuple(
            taint
            for taint, provider in PROVIDER_TAINTS
            if (taint.key, taint.value) in self.labels and provider in ("", *like.labels)
        )

    @property
    def name(self) -> str:
        return f"new-like-{self.like}" + (f"-{self.number}" if self.number > 1 else "")

    @property
    def differences(self) -> int:
        return len(self.room) + len(self.labels) + self.untainted

    @property
    def message(self) -> str:
        size = f" ({show(CPU, self.cpu_milli)} cpu, {show(MEMORY, self.memory_bytes)})"
        but = [f"with {key}={value}" for key, value in self.labels]
        if self.room:
            least = (f"at least {exact(name, amount)} {name}" for name, amount in self.room)
            but.append(f"with {' and '.join(least)}")
        if self.worker:
            but.append("as a worker")
        if self.untainted or self.like_is_leaving:
            but.append("without its taints")
        different = f", but {' and '.join(but)}" if but else ""
        return f"add one node like {self.like}{size}{different}"

    def describe(self, words: Wording) -> str:
        like = words.cluster.nodes.get(self.like)
        # Unlike memory, the capacity of cpu is exactly the machine's size.
        cores = amount_of(CPU, like.node.status.capacity.get(CPU, 0)) if like else 0
        cpu = show(CPU, cores) if cores >= self.cpu_milli else _machine_size(CPU, self.cpu_milli)
        size = [f"{cpu} cpu", _machine_size(MEMORY, self.memory_bytes)]
        if like is not None:
            gpus = sum(n for name, n in like.allocatable.items() if name.endswith("/gpu"))
            size += [format_count(gpus, "GPU")] if gpus else []
        labels = dict(self.labels)
        zone = labels.pop(ZONE, "") or (
            like.labels.get(ZONE, "") if like and (self.for_volumes or _needs_zone(words)) else ""
        )
        if self.untainted and like is not None:  # the sentence does not name the copied node
            labels = _spread_labels(words.pod, like.labels) | labels
        needs = [f"at least {_amount(name, amount)}" for name, amount in self.room]
        if any(name in _ROUND_AMOUNTS for name, _ in self.room):
            needs[-1] += " allocatable"
        pool, traits = _take_machine(labels)
        resized = any(name in (CPU, MEMORY) for name, _ in self.room)
        if like is not None and (pool or resized or self.worker or self.untainted):
            traits += self._hardware(words, like)  # only "a node like n1" implies it
        needs = [*traits, *needs]
        needs += [f"the label {key}={value}" for key, value in labels.items()]
        place = f" in zone {zone}" if zone else ""
        if zone.startswith(NEW_DOMAIN):
            place = " in a new zone"
        more = f", with {few_names(needs)}" if needs else ""
        if pool:
            return f"Add a {pool}{place}{more.removeprefix(',')}."
        if resized and not self.untainted:
            return f"Add a {'worker ' if self.worker else ''}node larger than {self.like}{place}{more}."
        if self.worker:
            sized = "" if self.room else f" ({', '.join(size)})"
            return f"Add a worker node{sized}{place}{more}."
        if self.untainted:
            return f"Add a node pool without taints{place}{more}."
        more = f", but with {few_names(needs)}" if needs else ""
        return f"Add a node like {self.like} ({', '.join(size)}){place}{more}."

    def describe_with(self, others: Sequence[Self], words: Wording) -> str:
        every = (self, *others)
        models = few_names(list(dict.fromkeys(own.like for own in every)))
        text, *different = {
            own.describe(words)
            .replace(f"node like {own.like}", f"node like {models}")
            .replace(f"larger than {own.like}", f"larger than {models}")
            for own in every
        }
        if different:
            return ""
        if not text.startswith("Add a node ") or " pool" in text:
            return f"{text} It takes {len(every)} such nodes."
        return text.replace("Add a node ", f"Add {len(every)} nodes ", 1)

    def _hardware(self, words: Wording, like: NodeView) -> Iterator[str]:
        """Yield the devices and extended resources for which the pod relies on the copied node."""
        offered = {*like.allocatable, *resources_of_devices(like.name, words.cluster.snapshot)}
        for name, amount in sorted(words.cluster.view(words.pod).requests.items()):
            if amount and "/" in name and name in offered and name not in dict(self.room):
                yield f"at least {_amount(name, amount)}"
        slices = words.cluster.snapshot.all(ResourceSlice).values()
        if words.pod.spec.resource_claims and any(s.spec.node_name == self.like for s in slices):
            yield f"devices like those of {self.like}"

    def caveats(self, words: Wording) -> tuple[str, ...]:
        like = words.cluster.nodes.get(self.like)
        if like is None or not is_local(like.node):
            return ()
        return (
            "The nodes of a local cluster share one computer, which must have that much to spare.",
        )

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        like = cluster.nodes[self.like]
        node = clone_node(like.node, self.name, per_node_labels(like.node, cluster.snapshot))
        taints = () if self.untainted else node.spec.taints
        node = replace(
            node,
            metadata=replace(node.metadata, labels=self._new_labels(node)),
            spec=replace(node.spec, taints=(*taints, *self.provider_taints(like.node))),
        )
        for resource, amount in self.room:
            node = node.with_capacity(resource, exact(resource, amount))
        if self.worker:  # it runs no copy of the control plane's static pods
            owned = ((pod, pod.pod.metadata.controller) for pod in like.pods)
            like = NodeView(like.node, tuple(p for p, by in owned if by and by.kind != "Node"))
        pods = first_pods(node, like, cluster)
        drivers = drivers_objects(self.name, self.like, cluster.snapshot)
        return cluster.with_objects([node, *pods, *drivers])

    def _new_labels(self, copy: Node) -> dict[str, str]:
        dropped = set(CONTROL_PLANE if self.worker else ())
        if self.untainted:  # a pool's taints are on all of its nodes, so this is another pool
            dropped |= {*GROUP_LABELS, *(taint.key for taint in copy.spec.taints)}
        labels = {key: value for key, value in copy.labels.items() if key not in dropped}
        for key, value in self.labels:
            if key.endswith("/zone") and key in labels:  # storage drivers repeat the zone
                same = [k for k, v in labels.items() if k.endswith("/zone") and v == labels[key]]
                labels |= dict.fromkeys(same, value)
            labels[key] = value
        return labels


def _take_machine(labels: dict[str, str]) -> tuple[str, list[str]]:
    """Move the OS, node pool and hardware labels out of `labels`, and return them in words.

    An example is ("Linux node pool", ["arm64 processors"]). Both are empty without such labels.
    """
    systems = [labels.pop(key).capitalize() for key in OS_LABELS if key in labels]
    names = [f"named {labels.pop(key)}" for key in POOL_LABELS if key in labels]
    traits = [text.format(labels.pop(key)) for key, text in MACHINE_LABELS.items() if key in labels]
    pool = " ".join([*systems[:1], "node pool", *names[:1]])
    return pool if systems or names or traits else "", list(dict.fromkeys(traits))


def _amount(resource: str, value: int) -> str:
    """Return an amount with its resource, such as "4 cpu" or "2 GPUs"."""
    if resource.endswith("/gpu"):
        return format_count(value, "GPU")
    return f"{exact(resource, value)} {resource}"


def _machine_size(resource: str, allocatable: int) -> str:
    """Format a node's allocatable amount like a machine size, rounded up to whole cores or Gi."""
    step = _ROUND_AMOUNTS[resource]
    large = resource == CPU or allocatable > step
    return show(resource, allocatable + -allocatable % step if large else allocatable)


def _spread_labels(pod: Pod, labels: Mapping[str, str]) -> dict[str, str]:
    """Return the `labels` over which the pod must spread, other than hostname and zone."""
    keys = (own.topology_key for own in pod.spec.topology_spread_constraints if is_hard(own))
    return {
        key: labels[key]
        for key in keys
        if key in labels and domain_word(key) not in ("node", "zone")
    }


def _needs_zone(words: Wording) -> bool:
    """Return whether the zone of a new node matters, because of a required rule or a volume."""
    volumes = (volume for _, volume in bound_volumes(words.pod, words.cluster.snapshot))
    spec = words.pod.spec
    sides = (spec.affinity.pod_affinity, spec.affinity.pod_anti_affinity) if spec.affinity else ()
    spread = list(filter(is_hard, spec.topology_spread_constraints))
    rules = spec.node_selector, spec.required_nodes, [own.required for own in sides if own], spread
    return "/zone" in repr((rules, [(v.spec.node_affinity, v.metadata.labels) for v in volumes]))
