"""The NodePools as Karpenter prepares them before it places any pod.

Each usable NodePool becomes a `Template` for new nodes: its label requirements, the instance types
that meet them, and the DaemonSets that each type would run. A NodePool for which no
instance type is left is skipped, for example because it allows only a zone without any offering.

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
    NodeLoad,
)
from kschedx.replay.autoscalers.karpenter.planned import Template, template_requirements
from kschedx.replay.autoscalers.karpenter.refusals import NodePoolRefusal
from kschedx.replay.autoscalers.karpenter.topology import Domains


class Templates:
    """The templates of all NodePools, and other facts that do not depend on the pending pods.

    Several provisioning passes can therefore share one instance.
    """

    def __init__(
        self,
        type_filter: InstanceTypeFilter,
        node_pools: Sequence[NodePool],
        daemon_pods: Sequence[Pod],
        *,
        relax_min_values: bool,
    ) -> None:
        """Prepare the NodePools. `daemon_pods` has one pod for each DaemonSet.

        If `relax_min_values` is set, a NodePool is usable even if it misses its `minValues`.
        """
        self.skipped: dict[str, str] = {}
        """Karpenter's message for each NodePool without a usable instance type, by its name."""
        self.unmet_min_values: dict[str, Sequence[str]] = {}
        """For each NodePool that is skipped for an unmet `minValues`, the labels concerned."""
        self.tolerate_preferences = any(
            taint.effect == PREFER_NO_SCHEDULE
            for pool in node_pools
            for taint in pool.spec.template.spec.taints
        )
        """Whether a pod that gets no node is retried with PreferNoSchedule taints tolerated."""
        types_by_pool = {pool.name: type_filter.offered_to(pool.name) for pool in node_pools}
        self.domains = Domains(node_pools, types_by_pool)
        self.with_reservations = [
            machine
            for machine in type_filter.with_reservations
            if any(map(machine.is_offered_to, types_by_pool))
        ]
        """The instance types of these NodePools that have a capacity reservation."""
        self.daemon_pods = DaemonPods(daemon_pods)
        self._type_filter = type_filter
        self._relax_min_values = relax_min_values
        self.usable = tuple(filter(None, map(self._make_template, node_pools)))
        """The templates of the NodePools that are not skipped, in the order of `node_pools`."""

    def _make_template(self, node_pool: NodePool) -> Template | None:
        """Return the NodePool's template, or record why it is skipped and return None."""
        machines = self._type_filter.offered_to(node_pool.name)
        if not machines:
            self.skipped[node_pool.name] = messages.NO_INSTANCE_TYPES
            return None
        requirements = template_requirements(node_pool)
        # The instance types are filtered for an empty node, without pods or DaemonSets.
        without_daemons = DaemonOverheadGroup.of(machines)
        choice = self._type_filter.choose_instance_types(
            without_daemons.instance_types,
            requirements,
            NodeLoad((without_daemons,), {}),
            relax_min_values=self._relax_min_values,
        )
        if isinstance(choice, NodePoolRefusal):
            self.skipped[node_pool.name] = messages.ALL_TYPES_FILTERED_OUT
            if choice.unmet_min_values:
                self.unmet_min_values[node_pool.name] = choice.unmet_min_values
            return None
        allowed_types, _ = choice
        # The order of the types can affect which DaemonSets they get: see `DaemonPods`.
        in_order = [machine for machine in machines if machine in allowed_types]
        daemons = self.daemon_pods.overhead_groups(
            node_pool, requirements, in_order, self._type_filter
        )
        return Template(node_pool, requirements, allowed_types, daemons)
