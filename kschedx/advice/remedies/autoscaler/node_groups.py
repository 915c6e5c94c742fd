"""The least change of Cluster Autoscaler's node groups that helps a workload as far as any does.

The autoscaler's replay without maxima shows which groups the pods need, and about how many nodes.
Simulations then find the exact numbers, so that they also hold beside other waiting pods.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, cast

from kschedx.advice.edits.autoscaler import AddNodeGroup, NodeGroupEdit, RaiseGroupMaximum
from kschedx.advice.edits.edit import Edits, apply_all
from kschedx.advice.remedies.new_nodes.models import node_copy_edits
from kschedx.advice.trials.amounts import least
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import NodeGroupStatus
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.dead_nodes import dead_zones
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pools import pools_of
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, GKE_POOL, OWN_LABEL
from kschedx.model.snapshot.group_members import total_maximum
from kschedx.replay.simulate.outcome import Outcome, StopCode

GroupEdits = tuple[NodeGroupEdit, ...]
_MAX_NEW_GROUPS: Final = 3
"""The number of new node groups that are tried."""


def higher_maxima(
    suitable: Sequence[NodeGroupStatus], more: int, cluster: ClusterView
) -> Iterator[NodeGroupEdit]:
    """Yield an edit for each setting that limits one of these groups."""
    pools = pools_of(cluster)
    groups = [*(group for pool in pools.items for group in pool.groups), *pools.empty_groups]
    dead = dead_zones(cluster.snapshot.all(Node))
    alive = (group for group in groups if group.zone not in dead)
    for group, status in ((g, s) for g in alive for s in g.statuses if s in suitable):
        pool = [each for each in groups if each.name == group.name]
        parts = tuple(part for each in pool for part in each.statuses)
        like = next(node for each in pool for node in each.nodes)
        name = group.name
        before = status.health.max_size
        is_pool = bool(group.zone) or not parts[1:]
        total = total_maximum(pool)
        before = total or before
        is_shared = GKE_POOL in like.labels and all(p.health.max_size == before for p in parts)
        if not (is_shared or total):
            own = f"{name} in {group.zone}" if group.zone else status.name
            name = own if parts[1:] else name
            parts = (status,)
            like = next(iter(group.nodes), like)
        yield RaiseGroupMaximum(name, before, before + more, parts, like.name, is_pool, bool(total))


class NodeGroupSearch(Record):
    """The search for changes of node groups for one pod's workload."""

    pod: Pod
    outcomes: Outcomes

    def run(self, suitable: Sequence[NodeGroupStatus]) -> GroupEdits:
        """Return the edits; none if waiting does as well. `suitable` are the pod's groups."""
        waiting = self.outcomes.of((), self.pod)
        if waiting and not (waiting.stop and waiting.stop.code is StopCode.NO_NODE):
            return ()
        plenty = len(self.outcomes.cluster.waiting) + (waiting.wanted if waiting else 0)
        most: GroupEdits = tuple(
            dict.fromkeys(higher_maxima(suitable, plenty, self.outcomes.cluster))
        )
        guess = self._guess(most) if most else ()
        if (first := self.outcomes.at_best(guess, self.pod)) is None or waiting is None:
            return guess
        if not (first.reaches_goal and self._progress(guess)[:1] == (True,)):
            most = self._with_new_groups(most, plenty)
            goal = max(self._progress(most), _progress(waiting))
        else:
            goal = self._progress(guess)

        def may_do(edits: Edits) -> bool:
            quick = self.outcomes.at_best(edits, self.pod)
            return quick is not None and _progress(quick) >= goal

        def is_enough(edits: Edits) -> bool:
            return may_do(edits) and self._progress(edits) >= goal

        if goal == _progress(waiting):
            return guess if self._progress(guess) > goal else ()
        low = cast("GroupEdits", least(guess if may_do(guess) else most, may_do))
        larger = (tuple(replace(e, after=e.after + more) for e in low) for more in (0, 1, 2, 4))
        return cast("GroupEdits", least(next(filter(is_enough, larger), most), is_enough))

    def _progress(self, edits: Edits) -> tuple[int, ...]:
        outcome = self.outcomes.of(edits, self.pod)
        return _progress(outcome) if outcome else ()

    def _guess(self, most: GroupEdits) -> GroupEdits:
        """Return the maxima to which the groups of the pod's controller would grow without any."""
        _, cluster = apply_all(most, self.pod, self.outcomes.cluster)
        pods = [view.pod for view in cluster.waiting.values()]
        owner = self.pod.metadata.controller
        own = {
            self.pod.key,
            *(pod.key for pod in pods if owner and pod.metadata.controller == owner),
        }
        assert self.outcomes.control_plane.autoscaling is not None
        plan = self.outcomes.control_plane.autoscaling.of(cluster).plans(pods)[0]
        counts = Counter(added.node.labels.get(OWN_LABEL) for added in plan)
        used = {added.node.labels.get(OWN_LABEL) for added in plan if own.intersection(added.pods)}
        sizes = (
            (
                edit,
                (sum if edit.is_total else max)(
                    part.health.cloud_provider_target + counts[part.name] for part in edit.parts
                ),
            )
            for edit in most
            if isinstance(edit, RaiseGroupMaximum) and any(p.name in used for p in edit.parts)
        )
        return tuple(replace(edit, after=size) for edit, size in sizes if size > edit.before)

    def _with_new_groups(self, edits: GroupEdits, size: int) -> GroupEdits:
        """Add groups in other zones or of larger nodes, while they help more pods."""
        for _ in range(_MAX_NEW_GROUPS):
            outcome = self.outcomes.of(edits, self.pod)
            if outcome is None or outcome.stop is None or outcome.not_checked:
                break
            larger = ((*edits, new) for new in self._new_groups(outcome.stop.pod, size))
            helping = (more for more in larger if self._helps(more, outcome))
            if (better := next(helping, None)) is None:
                break
            edits = better
        return edits

    def _helps(self, edits: Edits, without: Outcome) -> bool:
        quick = self.outcomes.at_best(edits, self.pod)
        return _progress(quick or without) > _progress(without) < self._progress(edits)

    def _new_groups(self, key: str, size: int) -> Iterator[NodeGroupEdit]:
        cluster = self.outcomes.cluster
        pod = cluster.waiting.get(key) or cluster.view(self.pod)
        target_pools = TargetPools(pod.pod, cluster)
        for node in islice(node_copy_edits(pod, target_pools), _MAX_NEW_GROUPS * 2):
            pool = target_pools.all_pools.by_node[node.like]
            labels = dict(node.labels)
            is_new = labels.pop(ZONE, None) not in (None, *pool.zones) or node.room
            if is_new and pool.autoscaler == CLUSTER_AUTOSCALER and not (labels or node.untainted):
                zone = dict(node.labels).get(ZONE) or cluster.nodes[node.like].labels.get(ZONE)
                in_zone = node.for_zone(zone) if zone and pool.zones[1:] else node
                yield AddNodeGroup(pool.name, 0, size, in_zone)


def _progress(outcome: Outcome) -> tuple[int, ...]:
    return outcome.reaches_goal, outcome.placed, outcome.ready
