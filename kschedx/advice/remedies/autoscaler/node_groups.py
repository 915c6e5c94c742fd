"""Finds the smallest change of Cluster Autoscaler's node groups that gets a workload its nodes.

For example: "raise the maximum of pool workers from 3 to 5 nodes". The search first replays the
autoscaler with very high maxima, which shows which groups the pods need and about how many nodes.
If that is not enough, it adds groups in other zones or with larger nodes. Simulations then find the
exact numbers, so that these also hold while other pods wait for nodes.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, cast

from kschedx.advice.edits.autoscaler import AddNodeGroup, NodeGroupEdit, RaiseGroupMaximum
from kschedx.advice.edits.edit import Edits, apply_all
from kschedx.advice.remedies.new_nodes.models import node_copy_edits
from kschedx.advice.trials.amounts import minimize_amounts
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import NodeGroupStatus
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.dead_nodes import dead_zones
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, GKE_POOL, NODE_GROUP_LABEL
from kschedx.model.snapshot.group_members import GroupMembers, total_maximum
from kschedx.replay.simulate.effect import StopCode
from kschedx.replay.simulate.outcome import Outcome

GroupEdits = tuple[NodeGroupEdit, ...]
_MAX_NEW_GROUPS: Final = 3
"""The number of new node groups that are tried."""


def raise_group_maxima(
    suitable: Sequence[NodeGroupStatus], extra_nodes: int, cluster: ClusterView
) -> Iterator[NodeGroupEdit]:
    """Yield an edit for each of the `suitable` groups, which raises its maximum by `extra_nodes`.

    Groups that share one setting get equal edits. Groups in a zone that is down are skipped.
    """
    pools = pools_of(cluster)
    groups = [group for pool in pools.items for group in pool.groups]
    groups += pools.empty_groups
    zones_down = dead_zones(cluster.snapshot.all(Node))
    for group in groups:
        if group.zone in zones_down:
            continue
        for status in group.statuses:
            if status in suitable:
                pool_groups = [other for other in groups if other.name == group.name]
                yield _raise_maximum(status, group, pool_groups, extra_nodes)


def _raise_maximum(
    status: NodeGroupStatus,
    group: GroupMembers,
    pool_groups: Sequence[GroupMembers],
    extra_nodes: int,
) -> RaiseGroupMaximum:
    """Return the edit of the setting that limits one entry of the autoscaler's status.

    `group` is the pool's part with that entry, and `pool_groups` are all parts of the pool.
    """
    statuses = tuple(entry for part in pool_groups for entry in part.statuses)
    model_node = next(node for part in pool_groups for node in part.nodes)
    name = group.name
    is_pool = bool(group.zone) or len(statuses) == 1
    total = total_maximum(pool_groups)
    before = total or status.health.max_size
    # GKE has one setting for all zones of a pool: a maximum for each zone, or a total.
    has_maximum_per_zone = GKE_POOL in model_node.labels and all(
        entry.health.max_size == before for entry in statuses
    )
    if not (has_maximum_per_zone or total):
        # The group has a maximum of its own.
        if len(statuses) > 1:
            name = f"{name} in {group.zone}" if group.zone else status.name
        statuses = (status,)
        model_node = next(iter(group.nodes), model_node)
    return RaiseGroupMaximum(
        name, before, before + extra_nodes, statuses, model_node.name, is_pool, bool(total)
    )


class NodeGroupSearch(Record):
    """The search for changes of node groups for one pod's workload."""

    pod: Pod
    outcomes: OutcomeSimulator
    """Simulates edits: `outcome_of` in full, and `quick_outcome` in only one order of events."""

    def run(self, suitable: Sequence[NodeGroupStatus]) -> GroupEdits:
        """Return the smallest edits that get the workload furthest; none if waiting does as well.

        `suitable` are the node groups whose nodes would suit the pod.
        """
        baseline = self.outcomes.outcome_of((), self.pod)
        if baseline and not (baseline.stop and baseline.stop.code is StopCode.NO_NODE):
            return ()  # without any edit, it is not the lack of a node that stops the workload
        # This is an upper bound, since no pod needs more than one new node.
        plenty = len(self.outcomes.cluster.waiting) + (baseline.wanted if baseline else 0)
        largest: GroupEdits = tuple(
            dict.fromkeys(raise_group_maxima(suitable, plenty, self.outcomes.cluster))
        )
        estimate = self._estimate_maxima(largest) if largest else ()
        quick_outcome = self.outcomes.quick_outcome(estimate, self.pod)
        if quick_outcome is None or baseline is None:
            return estimate  # the work limit allows no simulation

        if quick_outcome.reaches_goal and self._reaches_goal(estimate):
            target = self._progress_with(estimate)
        else:
            largest = self._with_new_groups(largest, plenty)
            target = max(self._progress_with(largest), _progress(baseline))
        if target == _progress(baseline):  # even the largest edits do no better than waiting
            return estimate if self._progress_with(estimate) > target else ()
        return self._minimize(estimate, largest, target)

    def _minimize(
        self, estimate: GroupEdits, largest: GroupEdits, target: tuple[int, ...]
    ) -> GroupEdits:
        """Return the smallest edits with which the workload's `_progress` reaches `target`."""

        def may_be_enough(edits: Edits) -> bool:
            quick_outcome = self.outcomes.quick_outcome(edits, self.pod)
            return quick_outcome is not None and _progress(quick_outcome) >= target

        def is_enough(edits: Edits) -> bool:
            return may_be_enough(edits) and self._progress_with(edits) >= target

        # Quick simulations give a lower bound. Other orders of events may need a few nodes more.
        start = estimate if may_be_enough(estimate) else largest
        lower_bound = cast("GroupEdits", minimize_amounts(start, may_be_enough))
        enough = largest
        for extra_nodes in (0, 1, 2, 4):
            raised = tuple(
                replace(edit, nodes_after=edit.nodes_after + extra_nodes) for edit in lower_bound
            )
            if is_enough(raised):
                enough = raised
                break
        return cast("GroupEdits", minimize_amounts(enough, is_enough))

    def _reaches_goal(self, edits: Edits) -> bool:
        outcome = self.outcomes.outcome_of(edits, self.pod)
        return outcome is not None and outcome.reaches_goal

    def _progress_with(self, edits: Edits) -> tuple[int, ...]:
        """Return the `_progress` in a full simulation; empty, and so lowest, at the work limit."""
        outcome = self.outcomes.outcome_of(edits, self.pod)
        return _progress(outcome) if outcome else ()

    def _estimate_maxima(self, largest: GroupEdits) -> GroupEdits:
        """Return edits with the sizes to which the groups would grow under the `largest` maxima.

        Only the groups that get a node for a pod of this pod's controller are included.
        """
        _, cluster = apply_all(largest, self.pod, self.outcomes.cluster)
        pods = [view.pod for view in cluster.waiting.values()]
        owner = self.pod.metadata.controller
        own_keys = {pod.key for pod in pods if owner and pod.metadata.controller == owner}
        own_keys.add(self.pod.key)
        assert self.outcomes.control_plane.autoscaling is not None
        plan = self.outcomes.control_plane.autoscaling.model_for(cluster).scale_up_plans(pods)[0]
        # A simulated node has the name of its group in the label NODE_GROUP_LABEL.
        added_by_group = Counter(added.node.labels.get(NODE_GROUP_LABEL) for added in plan)
        used_groups = {
            added.node.labels.get(NODE_GROUP_LABEL)
            for added in plan
            if own_keys.intersection(added.pod_keys)
        }

        edits = []
        for edit in largest:
            if not isinstance(edit, RaiseGroupMaximum):
                continue
            if not any(part.name in used_groups for part in edit.parts):
                continue
            sizes = [
                part.health.cloud_provider_target + added_by_group[part.name] for part in edit.parts
            ]
            needed = sum(sizes) if edit.is_total else max(sizes)
            if needed > edit.nodes_before:
                edits.append(replace(edit, nodes_after=needed))
        return tuple(edits)

    def _with_new_groups(self, edits: GroupEdits, max_size: int) -> GroupEdits:
        """Add groups in other zones or of larger nodes, as long as each helps more pods."""
        for _ in range(_MAX_NEW_GROUPS):
            outcome = self.outcomes.outcome_of(edits, self.pod)
            if outcome is None or outcome.stop is None or outcome.not_checked:
                break
            for new_group in self._new_groups(outcome.stop.pod, max_size):
                if self._gets_further((*edits, new_group), outcome):
                    edits = (*edits, new_group)
                    break
            else:
                break  # no new group helps
        return edits

    def _gets_further(self, edits: Edits, earlier: Outcome) -> bool:
        """Return whether the workload gets further with the edits than in the earlier outcome."""
        quick_outcome = self.outcomes.quick_outcome(edits, self.pod)
        if quick_outcome is None or _progress(quick_outcome) <= _progress(earlier):
            return False
        return self._progress_with(edits) > _progress(earlier)

    def _new_groups(self, pod_key: str, max_size: int) -> Iterator[NodeGroupEdit]:
        """Yield new groups for a pod, which differ from an existing pool only in zone or size."""
        cluster = self.outcomes.cluster
        pod = cluster.waiting.get(pod_key) or cluster.view(self.pod)
        target_pools = TargetPools(pod.pod, cluster)
        # Each `node` is an edit that adds a changed copy of the existing node `node.copied_node`.
        for node in islice(node_copy_edits(pod, target_pools), _MAX_NEW_GROUPS * 2):
            pool = target_pools.all_pools.by_node[node.copied_node]
            other_labels = dict(node.changed_labels)
            zone = other_labels.pop(ZONE, None)
            is_in_new_zone = zone is not None and zone not in pool.zones
            is_larger = bool(node.larger_resources)
            if not (is_in_new_zone or is_larger) or other_labels or node.drops_taints:
                continue
            if pool.autoscaler != CLUSTER_AUTOSCALER:
                continue
            zone = zone or cluster.nodes[node.copied_node].labels.get(ZONE)
            new_node = node.for_zone(zone) if zone and len(pool.zones) > 1 else node
            yield AddNodeGroup(pool.name, nodes_before=0, nodes_after=max_size, node=new_node)


def _progress(outcome: Outcome) -> tuple[int, ...]:
    """Return a key that is greater the further a workload gets."""
    return outcome.reaches_goal, outcome.placed, outcome.ready
