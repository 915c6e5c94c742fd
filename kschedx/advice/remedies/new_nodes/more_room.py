"""Searches for the new nodes, or the moves of pods, with which a rollout or a drain gets through.

Such a change creates its pods one after the other, so the need cannot be added up beforehand. The
search simulates the change, makes room for a pod that stays Pending, and simulates it again. Room
comes from edits: a new node, an uncordon, a higher limit of an autoscaler, or the move of a running
pod to another node.
"""

import math
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cached_property, partial
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.edits.nodes import Uncordon
from kschedx.advice.edits.required_labels import needs_zone
from kschedx.advice.edits.whole_resizes import with_whole_resizes
from kschedx.advice.remedies.autoscaler.node_groups import raise_group_maxima
from kschedx.advice.remedies.autoscaler.pools import (
    adds_autoscaled_node,
    karpenter_pool_fixes,
    merge_node_pool_edits,
)
from kschedx.advice.remedies.moves.search import MAX_HARMLESS_MOVES, MoveSearch
from kschedx.advice.remedies.new_nodes.models import node_copy_edits, node_like
from kschedx.advice.remedies.node_search.edit_sets import is_only_cordoned
from kschedx.advice.trials.amounts import minimize_amounts
from kschedx.base.record import Record, replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import Selector
from kschedx.model.cluster.nodes.node_kinds import closed_control_plane
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.autoscalers.factory import Autoscaling
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.scheduler import Scheduler

_MAX_ROUNDS: Final = 16
"""How often the search adds room. Each round may double the number of one kind of node."""
_MAX_NODES_BY_DOUBLING: Final = 16
"""Doubling finds up to this many nodes in a few simulations. Larger numbers are estimated."""


class SimulationEnding(Record):
    """The result of simulating the change with some edits."""

    is_solved: bool
    explain_pending_pod: Callable[[], Evidence | None]
    """Returns the evidence on why a pod stays Pending, or None if no pod does."""
    competitor: Pod | None = None
    """A pod that has taken the Pending pod's room. It gets a new node if the Pending pod cannot."""
    missing_pods: int = 0
    """The number of pods that have yet to get a node, created or not; 0 if that is unknown."""
    spare_places: int = 0
    """The number of further replicas that their nodes have room for; 0 if that is unknown."""


class RoomSearch(Record, dict=True):
    """The search for the room that a rollout or a drain needs."""

    cluster: ClusterView
    """The cluster before the simulation."""
    scheduler: Scheduler
    simulate: Callable[[Edits], SimulationEnding]
    """Simulates the change with these edits. It must cache its runs, as the search repeats them."""
    max_nodes: int
    """A number of nodes beyond which more cannot help, such as one for each pod."""
    nodes_to_copy: Sequence[str] = ()
    """The names of the nodes to copy by preference, such as those that the pods have left."""
    stay_cordoned: Collection[str] = ()
    """The nodes that the change closes or removes. None of them is uncordoned."""
    autoscaling: Autoscaling | None = None
    lost_zones: Collection[str] = ()
    """The zones that fail in the simulation, and so get no new nodes."""
    drained: Selector | None = None
    """The selector of a drain, which would also cordon new nodes that it matches."""

    def find_edits(self, edits: Edits = ()) -> Edits:
        """Return the mildest edits with which the change gets through; () if none are found.

        The search begins with `edits`, and adds room to them.
        """
        earlier_edits = edits
        for _ in range(_MAX_ROUNDS):
            ending = self.simulate(edits)
            if ending.is_solved:
                # The doubling or the estimate may have added too many nodes.
                edits = self._without_spare_nodes(earlier_edits, edits)
                edits = minimize_amounts(edits, lambda fewer: self.simulate(fewer).is_solved)
                edits = tuple(self._tie_to_zone_if_needed(edit, edits) for edit in edits)
                return with_whole_resizes(edits, self.cluster)
            extended = self._add_room(edits, ending)
            if not extended:
                break
            estimated = self._with_estimated_count(earlier_edits, edits, extended)
            earlier_edits = edits
            edits = estimated
        return ()

    def _with_estimated_count(self, earlier: Edits, last: Edits, doubled: Edits) -> Edits:
        """Return `doubled` with as many nodes as the last two simulations suggest, if it is many.

        If the second node has placed 2 more pods than the first, and 270 are still missing, the
        change needs another 135 nodes. Doubling and halving would take 16 simulations to find that.
        """
        match earlier, last, doubled:
            case [AddNode() as fewer], [AddNode() as more], [AddNode() as edit]:
                missing = self.simulate(last).missing_pods
                placed = self.simulate(earlier).missing_pods - missing
                if missing > 0 and placed > 0:
                    count = more.count + math.ceil(missing * (more.count - fewer.count) / placed)
                    if count > _MAX_NODES_BY_DOUBLING:
                        return (replace(edit, count=min(count, self.max_nodes)),)
        return doubled

    def _without_spare_nodes(self, failed: Edits, solved: Edits) -> Edits:
        """Return `solved` without the nodes that its unused room amounts to, if that works too."""
        match failed, solved:
            case [AddNode() as fewer], [AddNode() as edit] if edit.count > _MAX_NODES_BY_DOUBLING:
                spare = self.simulate(solved).spare_places
                gained = self.simulate(failed).missing_pods + spare
                count = edit.count - round(spare * (edit.count - fewer.count) / max(gained, 1))
                # The estimate is rough. One node fewer has to be simulated in any case.
                for guess in (count - 1, count, count + 1):
                    milder = (replace(edit, count=guess),)
                    if guess > fewer.count and self.simulate(milder).is_solved:
                        return milder
        return solved

    def _tie_to_zone_if_needed(self, edit: Edit, edits: Edits) -> Edit:
        """Return `edit` with `is_zone_required` set if its new nodes would not help in every zone.

        `edits` is the whole fix. It is simulated with the nodes in each other zone of their pool.
        """
        if not isinstance(edit, AddNode) or edit.is_zone_required:
            return edit
        pool = pools_of(self.cluster).by_node[edit.copied_node]
        if self.lost_zones or any(map(self._would_be_drained, map(edit.for_zone, pool.zones))):
            # The fix has to name the zone, so that the nodes are not added in one that is closed.
            return replace(edit, is_zone_required=True)
        cluster = self.cluster
        model_nodes = (cluster.nodes[name] for name in self.nodes_to_copy if name in cluster.nodes)
        pods = (view.pod for node in model_nodes for view in node.pods)
        zonal_pod = next((pod for pod in pods if needs_zone(pod, cluster)), None)
        if zonal_pod is None:
            return edit
        pool_zones = set(TargetPools(zonal_pod, cluster).all_pools.by_node[edit.copied_node].zones)
        own_zone = cluster.nodes[edit.copied_node].labels.get(ZONE)
        for zone in sorted(pool_zones - {own_zone}):
            if not self.simulate(_swap_edit(edits, edit, edit.for_zone(zone))).is_solved:
                return replace(edit, is_zone_required=True)
        return edit

    def find_moves(self, *, at_any_price: bool) -> Edits:
        """Return moves of other pods to make before the change; () if none are found that help.

        Unless `at_any_price` is set, only moves that do the moved workloads no harm are used.
        """
        moves: tuple[MovePod, ...] = ()
        while not (ending := self.simulate(moves)).is_solved:
            if moves not in self._searches:
                self._searches[moves] = self._search_after(moves, ending)
            search = self._searches[moves]
            if search is None:
                return ()
            plan = search.best_plan() if at_any_price else search.harmless_plan
            if not plan.moves:
                return ()
            # The plan was found in the state in which the change ends. The user moves the pods
            # before the change, so all moves are replayed in the cluster as it is now.
            search_before_change = MoveSearch(search.waiting, self.cluster, self.scheduler)
            moves = search_before_change.replay_moves([move.pod for move in (*moves, *plan.moves)])
            if not moves:
                return ()
        return moves

    @cached_property
    def _searches(self) -> dict[Edits, MoveSearch | None]:
        """The results of `_search_after`, by the moves so far."""
        return {}

    def _search_after(
        self, moves: Sequence[MovePod], ending: SimulationEnding
    ) -> MoveSearch | None:
        """Return a search for further moves, for the pod that is still Pending after `moves`.

        Return None if no pod is Pending, or if no more moves are allowed.
        """
        moves_left = MAX_HARMLESS_MOVES - len(moves)
        if not moves_left or (evidence := ending.explain_pending_pod()) is None:
            return None
        may_move = partial(self._can_move_beforehand, [move.pod for move in moves])
        pods = [evidence.attempt.pod]
        return MoveSearch(pods, evidence.cluster, self.scheduler, may_move, max_moves=moves_left)

    def _can_move_beforehand(self, moved_keys: Collection[str], view: PodView) -> bool:
        """Return whether a pod from the end of the simulation can be moved before the change.

        It must run now, on a node that the change does not close, and must not have moved yet.
        """
        original = self.cluster.snapshot.get(Pod, view.key)
        if original is None or original.metadata.uid != view.pod.metadata.uid:
            return False
        node = original.spec.node_name
        return view.key not in moved_keys and node not in ("", *self.stay_cordoned)

    def _add_room(self, edits: Edits, ending: SimulationEnding) -> Edits:
        """Return the edits with more room for the pod that stays Pending; () if nothing helps."""
        if (evidence := ending.explain_pending_pod()) is None:
            return ()
        if node := self._node_to_uncordon(evidence):
            return *edits, Uncordon(node)
        if extended := self._with_autoscaler_edit(evidence, edits):
            return extended
        extended = self._with_node_for(evidence.attempt.pod, evidence.cluster, edits)
        if extended or ending.competitor is None:
            return extended
        competitor, cluster = self.cluster.with_replacement(ending.competitor)
        return self._with_node_for(competitor, cluster, edits)

    def _with_autoscaler_edit(self, evidence: Evidence, edits: Edits) -> Edits:
        """Return the edits plus those that let the autoscaler add the pod's node; () if none do."""
        if self.autoscaling is None:
            return ()
        autoscaler = self.autoscaling.model_for(evidence.cluster)
        if karpenter_fixes := karpenter_pool_fixes(
            evidence.pod, evidence.cluster, autoscaler
        ).items:
            return merge_node_pool_edits(edits, karpenter_fixes[0].edits)
        answer = autoscaler.predict_scale_up(evidence.pod)
        full_groups = answer.suitable_groups if answer.obstacle is Obstacle.LIMIT else ()
        new_maxima = dict.fromkeys(raise_group_maxima(full_groups, self.max_nodes, self.cluster))
        return (*edits, *new_maxima) if new_maxima else ()

    def _can_be_added(self, edit: AddNode) -> bool:
        """Return False for nodes that the change would close, or that only the autoscaler adds."""
        if self._would_be_drained(edit):
            return False
        if self.cluster.nodes[edit.copied_node].labels.get(ZONE) in self.lost_zones:
            return False
        scaling = self.autoscaling
        return scaling is None or not adds_autoscaled_node(
            scaling.model_for(self.cluster), edit, self.cluster
        )

    def _would_be_drained(self, edit: AddNode) -> bool:
        selector = self.drained
        return selector is not None and selector.matches(edit.empty_node(self.cluster).labels)

    def _with_node_for(self, pod: PodView, cluster: ClusterView, edits: Edits) -> Edits:
        """Return the edits with more nodes of a kind that takes the pod; () if no kind does.

        A kind that the edits already add is preferred, and its number is doubled.
        """
        added = [edit for edit in edits if isinstance(edit, AddNode)]
        nodes_left = self.max_nodes - sum(edit.count for edit in added)
        if nodes_left <= 0:
            return ()
        for edit in (*added, *filter(self._can_be_added, self._new_node_choices(pod))):
            if not self._one_more_node_helps(edit, pod, cluster):
                continue
            in_zone = edit.is_zone_required or needs_zone(pod.pod, self.cluster)
            if edit in added:
                count = edit.count + min(edit.count, nodes_left)
                return _swap_edit(edits, edit, replace(edit, is_zone_required=in_zone, count=count))
            if all(edit.first_node_name != other.first_node_name for other in added):
                # The nodes must be there before the change, when no pod is Pending yet. So an
                # autoscaler adds them only for a higher minimum, not for a higher maximum.
                return *edits, replace(edit, is_zone_required=in_zone, needs_higher_minimum=True)
        return ()

    def _node_to_uncordon(self, evidence: Evidence) -> str:
        """Return a node that rejects the pod only for a cordon from before the change, or "".

        A node is returned only if none of the nodes that the pod may use is in service.
        """
        closed = {*self.stay_cordoned, *closed_control_plane(evidence.pod, self.cluster)}
        traces = evidence.attempt.traces
        names = (
            name for name in self.cluster.cordoned_nodes if name in traces and name not in closed
        )
        # The stage STATE has the nodes that are cordoned, unhealthy, starting or about to go.
        if not all(group.stage is FunnelStage.STATE for group in evidence.remaining_groups):
            return ""
        return next((name for name in names if is_only_cordoned(traces[name])), "")

    def _new_node_choices(self, pod: PodView) -> Iterator[AddNode]:
        """Yield the kinds of nodes to add for the pod, copies of `nodes_to_copy` first."""
        target_pools = TargetPools(pod.pod, self.cluster)
        tolerations = pod.pod.spec.tolerations
        for name in dict.fromkeys(self.nodes_to_copy):
            if name not in target_pools.allowed_nodes:
                continue
            if edit := node_like(self.cluster.nodes[name], tolerations):
                yield edit
        yield from node_copy_edits(pod, target_pools)
        if self.lost_zones or self.drained:  # The change may close all the choices so far.
            for name in sorted(target_pools.allowed_nodes):
                if edit := node_like(self.cluster.nodes[name], tolerations):
                    yield edit

    def _one_more_node_helps(self, edit: AddNode, pod: PodView, cluster: ClusterView) -> bool:
        """Return whether the pod would fit a further node of the edit's kind in `cluster`."""
        name = f"{edit.first_node_name}-next"
        cluster = cluster.with_objects(edit.new_node_objects([name], self.cluster))
        return name in self.scheduler.place(pod, cluster).feasible_nodes


def _swap_edit(edits: Edits, old: Edit, new: Edit) -> Edits:
    return tuple(new if edit is old else edit for edit in edits)
