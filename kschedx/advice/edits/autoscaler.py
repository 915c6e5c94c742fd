"""Edits that let an autoscaler add a node for a Pending pod.

For Karpenter, they raise the limits of a NodePool or widen its requirements. For Cluster
Autoscaler, they raise the maximum of a node group or add a group.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import ClassVar, Final, Self

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.cloud_pools import CloudPool
from kschedx.advice.edits.edit import NODE_OWNER, Cost, Edit, FixScope, Step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_all, join_names
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP, GroupHealth, NodeGroupStatus
from kschedx.model.api.json_patch import Operation, json_patch
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import StringMap
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import Quantity, format_exact, scheduler_amount
from kschedx.model.cluster.nodes.pools import autoscaler_status_config_map, pools_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import (
    compact_json,
    kubectl,
    merge_patch_command,
)
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.wording.round_amounts import round_amounts
from kschedx.model.ecosystem.clouds import GKE
from kschedx.model.ecosystem.node_groups import PROPOSED_GROUP_PREFIX
from kschedx.model.snapshot.config_maps import node_template_entry, with_node_groups
from kschedx.model.snapshot.group_members import total_target_size
from kschedx.replay.autoscalers.shortfalls import WidenedRequirement
from kschedx.rows.row import Label, Row

_NODE_POOL: Final = "nodepool.karpenter.sh"


class AutoscalerEdit(Edit):
    """Base class of the edits that let an autoscaler add nodes."""

    cost: ClassVar[Cost] = Cost.NODE_ADDED
    approver: ClassVar[str] = NODE_OWNER
    is_approver_obvious: ClassVar[bool] = True

    @property
    def change(self) -> str:
        """The change in words, without the pool's name."""
        raise NotImplementedError


class NodePoolEdit(AutoscalerEdit):
    """Base class of the edits of one NodePool."""

    node_pool: str

    @property
    def message(self) -> str:
        return f"{self.change} in NodePool {self.node_pool}"

    def apply_to_node_pool(self, node_pool: NodePool) -> NodePool:
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        node_pool = cluster.snapshot.all(NodePool)[self.node_pool]
        return cluster.with_objects([self.apply_to_node_pool(node_pool)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        before = cluster.snapshot.all(NodePool)[self.node_pool]
        patch = json_patch(before, self.apply_to_node_pool(before))
        return Step(self.code, self.message, ObjectIdentity.of(before), patch, self.command(patch))

    def command(self, patch: tuple[Operation, ...]) -> CommandLine:
        """Return the kubectl command that makes the edit, whose JSON patch is `patch`."""
        raise NotImplementedError


class RaiseNodePoolLimit(NodePoolEdit):
    """An edit that raises a NodePool's limits."""

    code: ClassVar[str] = "raise-node-pool-limit"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    limits: tuple[tuple[str, str], ...]
    """The new limits, as (resource, quantity)."""
    before: tuple[tuple[str, Quantity], ...] = ()
    """The present limits."""

    def milder_versions(self) -> list[Self]:
        (resource, new_limit), *other_limits = self.limits
        old_limits = dict(self.before)
        if other_limits or resource not in old_limits:
            return []  # only a single limit whose present value is known can be raised by less
        amounts = round_amounts(
            resource,
            scheduler_amount(resource, old_limits[resource]),
            scheduler_amount(resource, new_limit),
        )
        return [
            replace(self, limits=((resource, format_exact(resource, amount)),))
            for amount in amounts
        ]

    @property
    def change(self) -> str:
        return f"raise {join_names([f'limits.{name} to {value}' for name, value in self.limits])}"

    def describe(self, scope: FixScope) -> str:
        old_limits = scope.cluster.snapshot.all(NodePool)[self.node_pool].spec.limits
        (resource, new_limit), *other_limits = self.limits
        text = (
            f"raise limits.{resource} of NodePool {self.node_pool} "
            f"from {old_limits[resource]} to {new_limit}"
        )
        for resource, new_limit in other_limits:
            text += f", and limits.{resource} from {old_limits[resource]} to {new_limit}"
        return text

    def apply_to_node_pool(self, node_pool: NodePool) -> NodePool:
        return node_pool.with_limits({**node_pool.spec.limits, **dict(self.limits)})

    def command(self, patch: tuple[Operation, ...]) -> CommandLine:
        return merge_patch_command(_NODE_POOL, self.node_pool, "", {"limits": dict(self.limits)})


class AllowValues(NodePoolEdit):
    """An edit that lets one requirement of a NodePool allow more, such as a zone or a size."""

    code: ClassVar[str] = "widen-node-pool-requirement"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    missing_values: WidenedRequirement
    """The requirement to change, and the values that it gains."""

    @property
    def change(self) -> str:
        values = self.missing_values
        return f"allow {values.label.rpartition('/')[2]} {join_names(values.added)}"

    def apply_to_node_pool(self, node_pool: NodePool) -> NodePool:
        requirements = list(node_pool.requirements)
        index = self.missing_values.index
        requirements[index] = replace(requirements[index], values=self.missing_values.values)
        return node_pool.with_requirements(*requirements)

    def command(self, patch: tuple[Operation, ...]) -> CommandLine:
        # The test makes the patch fail if the requirement is no longer at that index.
        path = f"/spec/template/spec/requirements/{self.missing_values.index}/key"
        body = compact_json(
            [{"op": "test", "path": path, "value": self.missing_values.label}, *patch]
        )
        return kubectl("patch", _NODE_POOL, self.node_pool, "--type=json", "-p", body)


class AllowCapacityType(AllowValues):
    """An edit that lets a NodePool use another capacity type, such as on-demand."""

    code: ClassVar[str] = "allow-capacity-type"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT

    @property
    def change(self) -> str:
        return f"allow {join_names(self.missing_values.added)} machines"


# Edits of the node groups that Cluster Autoscaler manages. kschedx knows those groups from the
# autoscaler's status ConfigMap, so a simulation makes these edits in that ConfigMap.

Statuses = Iterable[NodeGroupStatus]


class NodeGroupEdit(AutoscalerEdit):
    """Base class of the edits that let a node group grow from `nodes_before` to `nodes_after`."""

    group: str
    nodes_before: int
    nodes_after: int

    def milder_versions(self) -> list[Self]:
        return [
            replace(self, nodes_after=size)
            for size in range(self.nodes_before + 1, self.nodes_after)
        ]


class RaiseGroupMaximum(NodeGroupEdit):
    """An edit that raises a node group's maximum size."""

    code: ClassVar[str] = "raise-node-group-maximum"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    parts: tuple[NodeGroupStatus, ...]
    """The groups that share the setting. On GKE, these are a pool's groups in all its zones."""
    example_node: str
    """A node of the group's pool."""
    is_pool: bool = True
    """Whether `group` names a pool, and not one of a pool's several node groups."""
    is_total: bool = False
    """Whether the maximum is for all `parts` together, and not for each."""

    @property
    def _new_maximum_in_words(self) -> str:
        per_zone = " per zone" if len(self.parts) > 1 and not self.is_total else ""
        return f"{format_count(self.nodes_after, 'node')}{per_zone}"

    @property
    def change(self) -> str:
        return f"raise the maximum to {self._new_maximum_in_words}"

    @property
    def message(self) -> str:
        return f"{self.change} in node group {self.group}"

    def describe(self, scope: FixScope) -> str:
        noun = "pool" if self.is_pool else "node group"
        maximum = self._new_maximum_in_words
        return f"raise the maximum of {noun} {self.group} from {self.nodes_before} to {maximum}"

    def _cloud_pool(self, cluster: ClusterView) -> CloudPool | None:
        """Return the pool as its cloud's command line knows it; None if no command will do."""
        pool = CloudPool.of(self.example_node, cluster, self.parts[0].name, has_total=self.is_total)
        all_groups = pools_of(cluster).by_node[self.example_node].groups
        if pool and pool.kind is GKE and len(all_groups) > len(self.parts):
            return None  # gcloud would give the pool's other zones that maximum too
        return pool

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        pool = self._cloud_pool(scope.cluster)
        sizes = {total_target_size([part]) for part in self.parts}
        # If all zones have the same size, the status does not show whether GKE's limit is for
        # each zone or for all of them together.
        if pool and pool.kind is GKE and len(sizes) == 1:
            total = f"--total-max-nodes {self.nodes_after * len(self.parts)}"
            yield Row(Label.NOTE, f"if the pool has a total limit, set {total} instead")

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        step = Step(self.code, self.message)
        if (pool := self._cloud_pool(cluster)) is None:
            # There is no command, so say how to check that a change by hand has worked.
            look_for = f"maxSize {self.nodes_after} for {self.parts[0].name}"
            return replace(step, confirm_command=status_command(cluster), look_for=look_for)
        limits = {"minimum": self.parts[0].health.min_size, "maximum": self.nodes_after}
        return pool.add_commands_to(step, (pool.kind.set_maximum_command,), limits)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        def with_higher_maximum(group: NodeGroupStatus) -> NodeGroupStatus:
            if group not in self.parts:
                return group
            maximum = group.health.max_size + self.nodes_after - self.nodes_before
            return replace(group, health=replace(group.health, max_size=maximum))

        return _with_statuses(cluster, lambda groups: map(with_higher_maximum, groups))


class AddNodeGroup(NodeGroupEdit):
    """An edit that gives a pool a group in another zone, or of larger nodes."""

    code: ClassVar[str] = "add-node-group"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.NEW_POOL
    node: AddNode
    """The edit that describes one node of the new group."""

    @property
    def change(self) -> str:
        # The zone is the only label in which the node of a new group differs from its model.
        needs = [f"in zone {zone}" for _, zone in self.node.changed_labels]
        if sizes := [
            f"{format_exact(name, amount)} {name}" for name, amount in self.node.larger_resources
        ]:
            needs.append(f"of nodes with at least {join_all(sizes)} allocatable")
        maximum = f"a maximum of {format_count(self.nodes_after, 'node')}"
        return f"give pool {self.group} another node group, {', '.join(needs)}, with {maximum}"

    @property
    def message(self) -> str:
        return self.change

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        look_for = f"another node group, with maxSize {self.nodes_after}"
        return Step(
            self.code, self.message, confirm_command=status_command(cluster), look_for=look_for
        )

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        # The hyphens are replaced, so that no existing pool's name is found in the group's name.
        name = PROPOSED_GROUP_PREFIX + self.node.first_node_name.replace("-", ":")
        status = NodeGroupStatus(name, GroupHealth("Healthy", max_size=self.nodes_after))
        node = self.node.empty_node(cluster).node
        # The template of a new group has the name of the node that it is modelled on.
        node = replace(node, metadata=replace(node.metadata, name=self.node.copied_node))
        return _with_statuses(
            cluster, lambda groups: (*groups, status), node_template_entry(name, node)
        )


def status_command(cluster: ClusterView) -> CommandLine:
    """Return the command that shows what Cluster Autoscaler knows of its node groups."""
    config_map = autoscaler_status_config_map(cluster.snapshot)
    return kubectl(
        "describe",
        "configmap",
        STATUS_CONFIG_MAP,
        "-n",
        config_map.namespace if config_map else "kube-system",
    )


def _with_statuses(
    cluster: ClusterView,
    change: Callable[[Statuses], Statuses],
    extra_data: StringMap | None = None,
) -> ClusterView:
    """Return the cluster with `change` applied to the node groups in the autoscaler's status.

    `extra_data` has further entries for the data of that ConfigMap.
    """
    config_map = autoscaler_status_config_map(cluster.snapshot)
    assert config_map is not None
    data = with_node_groups(config_map.data, change) | (extra_data or {})
    return cluster.with_objects([replace(config_map, data=data)])
