"""Edits of existing nodes: uncordon them, remove a taint, add a label, or raise maxPods.

An edit is one change that a fix for a Pending pod proposes. Each class here can apply its change to
the modelled cluster, describe it in words, and give the user's command as a `Step`. `Edit` in
`edit.py` documents the attributes and methods that the classes override.
"""

import math
from collections.abc import Iterator, Sequence
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import (
    KUBELET,
    NODE_OWNER,
    Cost,
    Edit,
    FixScope,
    Step,
)
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import diff_of
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, join_names, noun_and_names
from kschedx.model.api.label_syntax import is_valid_label
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS, format_exact
from kschedx.model.api.storage import VolumeAttachment
from kschedx.model.cluster.nodes.new_nodes import is_per_node_label
from kschedx.model.cluster.nodes.node_kinds import is_dedicated_control_plane
from kschedx.model.cluster.scheduling.placement import is_tolerated
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.ecosystem.node_kinds import MADE_BY_PROVIDER
from kschedx.model.ecosystem.storage_drivers import PER_NODE_SUFFIXES
from kschedx.model.ecosystem.taints import CONTROL_PLANE
from kschedx.replay.simulate.taint_eviction import OUT_OF_SERVICE
from kschedx.rows.row import Label, Row

_MAX_NAMED_NODES: Final = 3
"""With more nodes, a message gives their number and a command selects them by label."""


_MAX_PODS_STEP: Final = 10
"""A new maxPods is a multiple of this number.

Each change restarts the kubelet, so it should leave room for a few more pods.
"""
_WHERE_MAX_PODS_IS: Final = (
    "set it in the kubelet's --config file, such as /var/lib/kubelet/config.yaml, "
    "or in the flag --max-pods if the kubelet has that"
)


def round_max_pods(pods: int) -> int:
    """Return the lowest round value of maxPods that allows this many pods."""
    return math.ceil(pods / _MAX_PODS_STEP) * _MAX_PODS_STEP


class NodeEdit(Edit):
    """Base class of the edits of one node."""

    approver: ClassVar[str] = NODE_OWNER
    cost: ClassVar[Cost] = Cost.NODE_CHANGED
    node: str

    def apply_to_node(self, node: Node) -> Node:
        raise NotImplementedError

    def command(self) -> CommandLine:
        """Return the kubectl command that makes the edit."""
        raise NotImplementedError

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return self.node in cluster.nodes

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return cluster.with_objects([self.apply_to_node(cluster.nodes[self.node].node)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = ObjectIdentity("Node", "", self.node)
        return Step(self.code, self.message, target, command=self.command())


class Uncordon(NodeEdit):
    """An edit that uncordons a node."""

    code: ClassVar[str] = "uncordon"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.UNCORDON
    cost: ClassVar[Cost] = Cost.REPAIRED
    is_approver_obvious: ClassVar[bool] = True
    proviso: ClassVar[str] = "if the cordon is no longer needed"

    @property
    def message(self) -> str:
        return f"uncordon {self.node}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        return f"uncordon {join_few_names([edit.node for edit in (self, *others)])}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        if is_dedicated_control_plane(self.node, scope.cluster):
            yield Row(Label.HARM, "lets workloads run on the control plane")

    def apply_to_node(self, node: Node) -> Node:
        return node.with_cordon(unschedulable=False)

    def command(self) -> CommandLine:
        return kubectl("uncordon", self.node)


class RemoveTaint(NodeEdit):
    """An edit that removes one taint from a node."""

    code: ClassVar[str] = "remove-taint"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.OPEN_NODE
    drawback: ClassVar[str] = "any pod may then use that node"
    taint: Taint

    @property
    def message(self) -> str:
        return f"remove taint {self.taint} from {self.node}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        if any(other.node != self.node for other in others):
            return ""
        taints = noun_and_names("taint", [str(edit.taint) for edit in (self, *others)])
        return f"remove the {taints} from {self.node}"

    def apply_to_node(self, node: Node) -> Node:
        return node.without_taint(self.taint)

    def command(self) -> CommandLine:
        return kubectl("taint", "nodes", self.node, f"{self.taint}-")


class RemoveStartupTaint(Edit):
    """An edit that removes a startup taint whose agent is gone, from all nodes that have it."""

    code: ClassVar[str] = RemoveTaint.code
    usual_kind: ClassVar[RemedyKind] = RemedyKind.OPEN_NODE
    approver: ClassVar[str] = NODE_OWNER
    is_approver_obvious: ClassVar[bool] = True
    cost: ClassVar[Cost] = Cost.NODE_CHANGED
    key: str
    nodes: tuple[str, ...]

    @property
    def message(self) -> str:
        return f"remove taint {self.key} from {join_few_names(self.nodes)}"

    @property
    def command(self) -> CommandLine:
        return kubectl("taint", "nodes", *self.nodes, f"{self.key}-")

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return all(name in cluster.nodes for name in self.nodes)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        nodes = []
        for name in self.nodes:
            node = cluster.nodes[name].node
            taints = tuple(taint for taint in node.spec.taints if taint.key != self.key)
            nodes.append(replace(node, spec=replace(node.spec, taints=taints)))
        return cluster.with_objects(nodes)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)


class TaintOutOfService(NodeEdit):
    """An edit that declares a dead node to be shut down, which frees its pods and their volumes."""

    code: ClassVar[str] = "taint-out-of-service"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    is_approver_obvious: ClassVar[bool] = True
    check: Check
    """What to look at before the node is tainted."""

    @property
    def message(self) -> str:
        return f"taint {self.node} as out of service"

    @property
    def until_clause(self) -> str:
        """What must be so before the command is safe."""
        return f"until the machine of {self.node} is powered off"

    def apply_to_node(self, node: Node) -> Node:
        taints = dict.fromkeys((*node.spec.taints, OUT_OF_SERVICE))
        return replace(node, spec=replace(node.spec, taints=tuple(taints)))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        # The pod garbage collector removes the pods by force, and their volumes are detached.
        removed_pods = [
            view.key
            for view in cluster.nodes[self.node].pods
            if view.terminating or not is_tolerated(OUT_OF_SERVICE, view.pod.spec.tolerations)
        ]
        attachments = cluster.snapshot.all(VolumeAttachment)
        detached = [key for key, item in attachments.items() if item.spec.node_name == self.node]
        cluster = super().apply_to_cluster(cluster).without_objects(Pod, removed_pods)
        return cluster.without_objects(VolumeAttachment, detached)

    def command(self) -> CommandLine:
        return kubectl("taint", "nodes", self.node, str(OUT_OF_SERVICE))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        confirm, look_for = self.check.command, self.check.look_for
        step = super().step(pod, cluster)
        return replace(step, confirm_command=confirm, look_for=look_for, is_check_first=True)


class LabelNode(NodeEdit):
    """An edit that adds a label to a node, or changes its value."""

    code: ClassVar[str] = "label-node"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.OPEN_NODE
    key: str
    value: str

    @property
    def question(self) -> str:
        return f"whether {self.node} has {self.key}={self.value}"

    @property
    def message(self) -> str:
        return f"label {self.node} {self.key}={self.value}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        is_one_label = all((other.key, other.value) == (self.key, self.value) for other in others)
        if others and is_one_label:
            nodes = join_names([edit.node for edit in (self, *others)])
            return f"label {nodes} with {self.key}={self.value}"
        if any(other.node != self.node for other in others):
            return ""
        labels = join_names([f"{edit.key}={edit.value}" for edit in (self, *others)])
        return f"label {self.node} with {labels}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.ASK, f"{self.approver}, whether such pods may run there")

    def apply_to_node(self, node: Node) -> Node:
        return node.with_label(self.key, self.value)

    def command(self) -> CommandLine:
        return kubectl("label", "nodes", self.node, f"{self.key}={self.value}", "--overwrite")


class RaiseMaxPods(NodeEdit):
    """An edit that raises the kubelet's maxPods on a node."""

    code: ClassVar[str] = "raise-max-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    before: int
    after: int

    def for_more_pods(self, pods: int) -> Self:
        return replace(self, after=round_max_pods(self.after + pods))

    def milder_versions(self) -> list[Self]:
        counts = range(round_max_pods(self.before + 1), self.after, _MAX_PODS_STEP)
        return [replace(self, after=count) for count in counts]

    @property
    def message(self) -> str:
        return f"raise the kubelet's maxPods on {self.node} from {self.before} to {self.after}"

    def describe(self, scope: FixScope) -> str:
        return (
            f"raise maxPods on {self.node} from {self.before} to {self.after}, "
            "and restart the kubelet"
        )

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        diff = diff_of(
            f"{KUBELET} of {self.node}", {"maxPods": self.before}, {"maxPods": self.after}
        )
        yield Row(Label.NOTE, _WHERE_MAX_PODS_IS)
        yield Row(Label.IN_GIT, "", (diff.heading, *diff.lines))

    def apply_to_node(self, node: Node) -> Node:
        return node.with_capacity(PODS, format_exact(PODS, self.after))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Return a step without a command, because kubectl cannot configure a kubelet."""
        patch = ({"op": "add", "path": "/maxPods", "value": self.after},)
        return Step(self.code, self.message, ObjectIdentity(KUBELET, "", self.node), patch)


class LabelNodes(Edit):
    """An edit that adds a label to the nodes that lack it."""

    code: ClassVar[str] = "label-nodes"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.OPEN_NODE
    approver: ClassVar[str] = NODE_OWNER
    cost: ClassVar[Cost] = Cost.NODE_CHANGED
    key: str
    values: tuple[tuple[str, str], ...]
    """The label's value for each node, as (node, value), in the cluster's order."""
    source: str
    """The label from which each node's value is copied; empty for the node's name."""

    @property
    def message(self) -> str:
        nodes = [node for node, _ in self.values]
        named = join_names(nodes) if len(nodes) <= _MAX_NAMED_NODES else f"{len(nodes)} nodes"
        values = " or ".join(self._nodes_by_value())
        return f"label {named} {self.key}={values} (copied from {self.source or 'name'})"

    def describe(self, scope: FixScope) -> str:
        nodes = join_few_names([node for node, _ in self.values])
        source = f"the label {self.source}" if self.source else "its name"
        return f"give {nodes} the label {self.key}, with the value of {source}"

    def _nodes_by_value(self) -> dict[str, list[str]]:
        """Return the names of the nodes to label, grouped by the value that they get."""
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
        for value, nodes in self._nodes_by_value().items():
            if len(nodes) <= _MAX_NAMED_NODES:
                selection = nodes
            else:
                selection = ["-l", f"{self.source}={value},!{self.key}"]
            commands.append(kubectl("label", "nodes", *selection, f"{self.key}={value}"))
        return Step(self.code, self.message, command=join_commands(commands))


def can_set_label(key: str, value: str, cluster: ClusterView) -> bool:
    """Return whether a user can give this label to a worker node that does not have it.

    The label must be valid. It must not identify one particular node, as a hostname does, or mark
    the control plane or a kind of node that only the cloud provider creates.
    """
    if key.endswith(PER_NODE_SUFFIXES) or key in CONTROL_PLANE or (key, value) in MADE_BY_PROVIDER:
        return False
    nodes = [node.node for node in cluster.nodes.values() if key in node.labels]
    example = next((node for node in nodes if node.labels[key] == value), None)
    if example is None and nodes:
        # The node with this value may be gone. Any node with the key shows how the key is used.
        example = nodes[0]
    is_per_node = example is not None and is_per_node_label(key, example, cluster.snapshot)
    return is_valid_label(key, value) and not is_per_node
