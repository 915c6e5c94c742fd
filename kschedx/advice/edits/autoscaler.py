"""Edits that let the autoscaler add a node."""

from collections.abc import Callable, Iterable, Iterator
from typing import ClassVar, Final, Self

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.cloud_pools import CloudPool
from kschedx.advice.edits.edit import NODE_OWNER, Cost, Edit, Step, Wording
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_all, join_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.cluster_autoscaler import STATUS_MAP, GroupHealth, NodeGroupStatus
from kschedx.model.api.json_patch import Operation, json_patch
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.meta import StringMap
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import Quantity, format_exact, scheduler_amount
from kschedx.model.cluster.pools import pools_of, status_map
from kschedx.model.cluster.printed_commands import compact_json, kubectl, merge_patch
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.round_amounts import round_amounts
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.clouds import GKE
from kschedx.model.ecosystem.node_groups import PROPOSED_GROUP
from kschedx.model.snapshot.config_maps import template_entry, with_node_groups
from kschedx.model.snapshot.group_members import target_of
from kschedx.replay.autoscalers.shortfalls import MoreValues

_NODE_POOL: Final = "nodepool.karpenter.sh"


class AutoscalerEdit(Edit):
    """Base class of the edits that let an autoscaler add nodes."""

    cost: ClassVar[Cost] = Cost.NODE_ADDED
    ask: ClassVar[str] = NODE_OWNER
    is_ask_obvious: ClassVar[bool] = True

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

    def command(self, patch: tuple[Operation, ...]) -> str:
        raise NotImplementedError


class RaiseNodePoolLimit(NodePoolEdit):
    """An edit that raises a NodePool's limits."""

    code: ClassVar[str] = "raise-node-pool-limit"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    limits: tuple[tuple[str, str], ...]
    """The new limits, as (resource, quantity)."""
    before: tuple[tuple[str, Quantity], ...] = ()
    """The present limits."""

    def milder(self) -> list[Self]:
        (name, value), *others = self.limits
        if others or name not in (old := dict(self.before)):
            return []
        amounts = round_amounts(
            name, scheduler_amount(name, old[name]), scheduler_amount(name, value)
        )
        return [replace(self, limits=((name, format_exact(name, each)),)) for each in amounts]

    @property
    def change(self) -> str:
        return f"raise {join_names([f'limits.{name} to {value}' for name, value in self.limits])}"

    def describe(self, wording: Wording) -> str:
        now = wording.cluster.snapshot.all(NodePool)[self.node_pool].spec.limits
        (name, value), *others = self.limits
        more = "".join(f", and limits.{key} from {now[key]} to {new}" for key, new in others)
        return f"raise limits.{name} of NodePool {self.node_pool} from {now[name]} to {value}{more}"

    def apply_to_node_pool(self, node_pool: NodePool) -> NodePool:
        return node_pool.with_limits({**node_pool.spec.limits, **dict(self.limits)})

    def command(self, patch: tuple[Operation, ...]) -> str:
        return merge_patch(_NODE_POOL, self.node_pool, "", {"limits": dict(self.limits)})


class AllowValues(NodePoolEdit):
    """An edit that lets one requirement of a NodePool allow more, such as a zone or a size."""

    code: ClassVar[str] = "widen-node-pool-requirement"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    more: MoreValues

    @property
    def change(self) -> str:
        return f"allow {self.more.label.rpartition('/')[2]} {join_names(self.more.added)}"

    def apply_to_node_pool(self, node_pool: NodePool) -> NodePool:
        requirements = list(node_pool.requirements)
        place = self.more.place
        requirements[place] = replace(requirements[place], values=self.more.values)
        return node_pool.with_requirements(*requirements)

    def command(self, patch: tuple[Operation, ...]) -> str:
        path = f"/spec/template/spec/requirements/{self.more.place}/key"
        body = compact_json([{"op": "test", "path": path, "value": self.more.label}, *patch])
        return kubectl("patch", _NODE_POOL, self.node_pool, "--type=json", "-p", body)


class AllowCapacityType(AllowValues):
    """An edit that lets a NodePool use another capacity type, such as on-demand."""

    code: ClassVar[str] = "allow-capacity-type"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT

    @property
    def change(self) -> str:
        return f"allow {join_names(self.more.added)} machines"


# Edits of the node groups that Cluster Autoscaler manages. They change its status too.

Statuses = Iterable[NodeGroupStatus]


class NodeGroupEdit(AutoscalerEdit):
    """Base class of the edits that let a node group grow from `before` to `after` nodes."""

    group: str
    before: int
    after: int

    def milder(self) -> list[Self]:
        return [replace(self, after=size) for size in range(self.before + 1, self.after)]


class RaiseGroupMaximum(NodeGroupEdit):
    """An edit that raises a node group's maximum size."""

    code: ClassVar[str] = "raise-node-group-maximum"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    parts: tuple[NodeGroupStatus, ...]
    """The groups that share the setting. On GKE, these are a pool's groups in all its zones."""
    like: str
    """A node of the group's pool."""
    is_pool: bool = True
    """Whether `group` names a pool, and not one of a pool's several node groups."""
    is_total: bool = False
    """Whether the maximum is for all `parts` together, and not for each."""

    @property
    def _amount(self) -> str:
        each = " per zone" if self.parts[1:] and not self.is_total else ""
        return f"{format_count(self.after, 'node')}{each}"

    @property
    def change(self) -> str:
        return f"raise the maximum to {self._amount}"

    @property
    def message(self) -> str:
        return f"{self.change} in node group {self.group}"

    def describe(self, wording: Wording) -> str:
        noun = "pool" if self.is_pool else "node group"
        return f"raise the maximum of {noun} {self.group} from {self.before} to {self._amount}"

    def _pool(self, cluster: ClusterView) -> CloudPool | None:
        pool = CloudPool.of(self.like, cluster, self.parts[0].name, has_total=self.is_total)
        zones = pools_of(cluster).by_node[self.like].groups
        is_one_zone = pool and pool.kind is GKE and len(zones) > len(self.parts)
        return None if is_one_zone else pool  # gcloud would give the others that maximum too

    def rows(self, wording: Wording) -> Iterator[Row]:
        yield from super().rows(wording)
        pool = self._pool(wording.cluster)
        sizes = {target_of([part]) for part in self.parts}
        if pool and pool.kind is GKE and len(sizes) == 1:  # the status is the same with a total
            total = f"--total-max-nodes {self.after * len(self.parts)}"
            yield Row(Label.NOTE, f"if the pool has a total limit, set {total} instead")

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        step = Step(self.code, self.message)
        if (pool := self._pool(cluster)) is None:
            look_for = f"maxSize {self.after} for {self.parts[0].name}"
            return replace(step, confirm=status_command(cluster), look_for=look_for)
        limits = {"minimum": self.parts[0].health.min_size, "maximum": self.after}
        return pool.fill(step, (pool.kind.maximum,), limits)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        def raised(group: NodeGroupStatus) -> NodeGroupStatus:
            health = replace(
                group.health, max_size=group.health.max_size + self.after - self.before
            )
            return replace(group, health=health) if group in self.parts else group

        return _with_statuses(cluster, lambda groups: map(raised, groups))


class AddNodeGroup(NodeGroupEdit):
    """An edit that gives a pool a group in another zone, or of larger nodes."""

    code: ClassVar[str] = "add-node-group"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.NEW_POOL
    node: AddNode

    @property
    def change(self) -> str:
        needs = [f"in zone {zone}" for _, zone in self.node.labels]
        if sizes := [f"{format_exact(name, amount)} {name}" for name, amount in self.node.room]:
            needs.append(f"of nodes with at least {join_all(sizes)} allocatable")
        maximum = f"a maximum of {format_count(self.after, 'node')}"
        return f"give pool {self.group} another node group, {', '.join(needs)}, with {maximum}"

    @property
    def message(self) -> str:
        return self.change

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        look_for = f"another node group, with maxSize {self.after}"
        return Step(self.code, self.message, confirm=status_command(cluster), look_for=look_for)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        name = PROPOSED_GROUP + self.node.name.replace(
            "-", ":"
        )  # no pool's name may be found in it
        status = NodeGroupStatus(name, GroupHealth("Healthy", max_size=self.after))
        node = self.node.empty_node(cluster).node
        node = replace(node, metadata=replace(node.metadata, name=self.node.like))
        return _with_statuses(cluster, lambda groups: (*groups, status), template_entry(name, node))


def status_command(cluster: ClusterView) -> str:
    """Return the command that shows what Cluster Autoscaler knows of its node groups."""
    item = status_map(cluster.snapshot)
    return kubectl(
        "describe", "configmap", STATUS_MAP, "-n", item.namespace if item else "kube-system"
    )


def _with_statuses(
    cluster: ClusterView, change: Callable[[Statuses], Statuses], more: StringMap | None = None
) -> ClusterView:
    item = status_map(cluster.snapshot)
    assert item is not None
    data = with_node_groups(item.data, change) | (more or {})
    return cluster.with_objects([replace(item, data=data)])
