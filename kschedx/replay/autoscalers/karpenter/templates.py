"""The NodePools as Karpenter prepares them before it places any pod.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/scheduler.go NewScheduler
(v1.15.0).
"""

from collections.abc import Sequence

from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import PREFER_NO_SCHEDULE
from kschedx.model.api.pod import Pod
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.daemons import DaemonPods
from kschedx.replay.autoscalers.karpenter.machines import (
    DaemonOverheadGroup,
    InstanceTypeFilter,
    Load,
)
from kschedx.replay.autoscalers.karpenter.planned import Template, template_requirements
from kschedx.replay.autoscalers.karpenter.refusals import NodePoolRefusal
from kschedx.replay.autoscalers.karpenter.topology import Domains


class Templates:
    """What follows from the NodePools and the DaemonSets alone. No pass changes it."""

    def __init__(
        self,
        market: InstanceTypeFilter,
        node_pools: Sequence[NodePool],
        daemon_pods: Sequence[Pod],
        *,
        relax_min_values: bool,
    ) -> None:
        self.skipped: dict[str, str] = {}
        self.too_few_values: dict[str, Sequence[str]] = {}
        self.tolerate_preferences = any(
            taint.effect == PREFER_NO_SCHEDULE
            for pool in node_pools
            for taint in pool.spec.template.spec.taints
        )
        sold = {pool.name: market.sold_to(pool.name) for pool in node_pools}
        self.domains = Domains(node_pools, sold)
        self.with_reservations = [
            machine for machine in market.with_reservations if any(map(machine.is_sold_to, sold))
        ]
        self.daemon_pods = DaemonPods(daemon_pods)
        self._market = market
        self._relax_min_values = relax_min_values
        self.usable = tuple(filter(None, map(self._make_template, node_pools)))

    def _make_template(self, node_pool: NodePool) -> Template | None:
        machines = self._market.sold_to(node_pool.name)
        if not machines:
            self.skipped[node_pool.name] = messages.NO_INSTANCE_TYPES
            return None
        requirements = template_requirements(node_pool)
        group = DaemonOverheadGroup.of(machines)
        able = self._market.choose(
            group.machines,
            requirements,
            Load((group,), {}),
            relax_min_values=self._relax_min_values,
        )
        if isinstance(able, NodePoolRefusal):
            self.skipped[node_pool.name] = messages.ALL_TYPES_FILTERED_OUT
            if able.too_few_values:
                self.too_few_values[node_pool.name] = able.too_few_values
            return None
        in_order = [instance_type for instance_type in machines if instance_type in able[0]]
        daemons = self.daemon_pods.groups(node_pool, requirements, in_order, self._market)
        return Template(node_pool, requirements, able[0], daemons)
