"""Edits that let the autoscaler add a node."""

from collections.abc import Mapping
from typing import Any, ClassVar, Final

from kschedx.api.karpenter import NodePool
from kschedx.api.pod import Pod
from kschedx.api.record import replace
from kschedx.api.words import join_names
from kschedx.cluster.references import ObjectIdentity
from kschedx.cluster.views import ClusterView
from kschedx.fixes.commands import compact_json, kubectl
from kschedx.fixes.edits.edit import NODE_OWNER, Cost, Edit, Step
from kschedx.fixes.edits.queues import merge_patch

_NODE_POOL: Final = "nodepool.karpenter.sh"


class AutoscalerEdit(Edit):
    """Base class of the edits that let an autoscaler add nodes."""

    cost: ClassVar[Cost] = Cost.NODE_ADDED
    ask: ClassVar[str] = NODE_OWNER
    fixed_caveats: ClassVar[tuple[str, ...]] = (
        "New nodes cost money, so whoever runs the nodes must agree.",
    )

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

    def command(self, node_pool: NodePool) -> str:
        raise NotImplementedError

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        node_pool = cluster.snapshot.all(NodePool)[self.node_pool]
        return cluster.with_objects([self.apply_to_node_pool(node_pool)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        node_pool = cluster.snapshot.all(NodePool)[self.node_pool]
        target = ObjectIdentity.of(node_pool)
        return Step(self.code, self.message, target, command=self.command(node_pool))


class RaiseNodePoolLimit(NodePoolEdit):
    """An edit that raises a NodePool's limits."""

    code: ClassVar[str] = "raise-node-pool-limit"
    limits: tuple[tuple[str, str], ...]
    """The new limits, as (resource, quantity)."""

    @property
    def change(self) -> str:
        return f"raise {join_names([f'limits.{name} to {value}' for name, value in self.limits])}"

    def apply_to_node_pool(self, node_pool: NodePool) -> NodePool:
        limits = {**node_pool.spec.limits, **dict(self.limits)}
        return replace(node_pool, spec=replace(node_pool.spec, limits=limits))

    def command(self, node_pool: NodePool) -> str:
        return merge_patch(_NODE_POOL, self.node_pool, "", {"limits": dict(self.limits)})


class AllowCapacityType(NodePoolEdit):
    """An edit that lets a NodePool use another capacity type, such as on-demand."""

    code: ClassVar[str] = "allow-capacity-type"
    capacity_type: str
    place: int
    """Index of the capacity type requirement among the NodePool's requirements."""

    @property
    def change(self) -> str:
        return f"allow {self.capacity_type} machines"

    def apply_to_node_pool(self, node_pool: NodePool) -> NodePool:
        template = node_pool.spec.template
        requirements = list(template.spec.requirements)
        before = requirements[self.place]
        requirements[self.place] = replace(before, values=(*before.values, self.capacity_type))
        spec = replace(template.spec, requirements=tuple(requirements))
        changed = replace(node_pool.spec, template=replace(template, spec=spec))
        return replace(node_pool, spec=changed)

    def command(self, node_pool: NodePool) -> str:
        requirement = node_pool.spec.template.spec.requirements[self.place]
        path = f"/spec/template/spec/requirements/{self.place}"
        patch: list[Mapping[str, Any]] = [
            {"op": "test", "path": f"{path}/key", "value": requirement.key},
            {"op": "add", "path": f"{path}/values/-", "value": self.capacity_type},
        ]
        body = compact_json(patch)
        return kubectl("patch", _NODE_POOL, self.node_pool, "--type=json", "-p", body)
