"""The fewest new nodes, or the moves, with which no pod of a change stays Pending."""

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode, needs_zone
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.edits.nodes import Uncordon
from kschedx.advice.remedies.autoscaler.node_groups import higher_maxima
from kschedx.advice.remedies.autoscaler.pools import is_up_to, node_pool_fixes, with_later_edits
from kschedx.advice.remedies.moves.search import MAX_HARMLESS_MOVES, MoveSearch
from kschedx.advice.remedies.new_nodes.models import node_copy_edits, node_like
from kschedx.advice.remedies.node_search.edit_sets import only_cordoned
from kschedx.advice.trials.amounts import least
from kschedx.base.record import Record, cached_property, replace
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.node_kinds import closed_control_plane
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.autoscalers.factory import Autoscaling
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.scheduler import Scheduler

_MAX_ROUNDS: Final = 16
"""The number of simulations in which nodes are added. Each may double those of one kind."""


class Ending(Record):
    """How a simulation with some edits ends."""

    is_solved: bool
    pending: Callable[[], Evidence | None]
    """The function that replays a pod which stays Pending; it returns None if there is none."""
    competitor: Pod | None = None
    """A pod that has taken its place. A node for it helps if none would take the other pod."""


class MoreRoom(Record, dict=True):
    """The search for the room that a rollout or a drain needs."""

    cluster: ClusterView
    """The cluster before the simulation."""
    scheduler: Scheduler
    simulate: Callable[[Edits], Ending]
    """The simulation, which remembers its runs."""
    max_nodes: int
    """A number of nodes beyond which more cannot help, such as one for each pod."""
    models: Sequence[str] = ()
    """The nodes to copy by preference, such as those that the pods have left."""
    stay_cordoned: Collection[str] = ()
    autoscaling: Autoscaling | None = None
    lost_zones: Collection[str] = ()

    def find(self) -> Edits:
        """Return the edits; none if no number of nodes helps."""
        edits: Edits = ()
        for _ in range(_MAX_ROUNDS):
            ending = self.simulate(edits)
            if ending.is_solved:
                edits = least(edits, lambda fewer: self.simulate(fewer).is_solved)
                return tuple(self._with_zone(edit, edits) for edit in edits)
            edits = self._extend(edits, ending)
            if not edits:
                break
        return ()

    def _with_zone(self, edit: Edit, edits: Edits) -> Edit:
        """Tie new nodes to their zone, if they are not enough in another zone of their pool."""
        if not isinstance(edit, AddNode) or edit.in_zone:
            return edit
        cluster = self.cluster
        left = (cluster.nodes[name] for name in self.models if name in cluster.nodes)
        pod = next((p.pod for node in left for p in node.pods if needs_zone(p.pod, cluster)), None)
        if pod is None:
            return edit
        zones = set(TargetPools(pod, cluster).all_pools.by_node[edit.like].zones)
        for zone in sorted(zones - {cluster.nodes[edit.like].labels.get(ZONE), *self.lost_zones}):
            elsewhere = tuple(edit.for_zone(zone) if each is edit else each for each in edits)
            if not self.simulate(elsewhere).is_solved:
                return replace(edit, in_zone=True)
        return edit

    def find_moves(self, *, at_any_price: bool) -> Edits:
        """Return moves of other pods, made beforehand, that leave enough room; none if none do."""
        moves: tuple[MovePod, ...] = ()
        while not (ending := self.simulate(moves)).is_solved:
            if moves not in self._searches:
                self._searches[moves] = self._search_after(moves, ending)
            if (search := self._searches[moves]) is None:
                return ()
            if not (more := (search.best() if at_any_price else search.harmless).moves):
                return ()
            beforehand = MoveSearch(search.waiting, self.cluster, self.scheduler)
            if not (moves := beforehand.in_order([move.pod for move in (*moves, *more)])):
                return ()
        return moves

    @cached_property
    def _searches(self) -> dict[Edits, MoveSearch | None]:
        return {}

    def _search_after(self, moves: Sequence[MovePod], ending: Ending) -> MoveSearch | None:
        """Return the search for further moves, for the pod that stays Pending after these."""
        left = MAX_HARMLESS_MOVES - len(moves)
        if not left or (evidence := ending.pending()) is None:
            return None
        may_move = partial(self._is_in_place, [move.pod for move in moves])
        pods = [evidence.attempt.pod]
        return MoveSearch(pods, evidence.cluster, self.scheduler, may_move, max_moves=left)

    def _is_in_place(self, moved: Collection[str], view: PodView) -> bool:
        """Return whether a pod of the simulation's end was there before, and may stay there."""
        first = self.cluster.snapshot.get(Pod, view.key)
        is_same = first is not None and first.metadata.uid == view.pod.metadata.uid
        node = first.spec.node_name if first is not None else ""
        return is_same and view.key not in moved and node not in ("", *self.stay_cordoned)

    def _extend(self, edits: Edits, ending: Ending) -> Edits:
        """Return the edits with room for one more pod; none if no node would take it."""
        if (evidence := ending.pending()) is None:
            return ()
        if node := self._cordoned_node(evidence):
            return *edits, Uncordon(node)
        if more := self._with_node_pool_for(evidence, edits):
            return more
        more = self._with_node_for(evidence.attempt.pod, evidence.cluster, edits)
        if more or ending.competitor is None:
            return more
        return self._with_node_for(*self.cluster.with_replacement(ending.competitor), edits)

    def _with_node_pool_for(self, evidence: Evidence, edits: Edits) -> Edits:
        """Return the edits with the change of a pool that the pod then needs; else none."""
        if self.autoscaling is None:
            return ()
        autoscaler = self.autoscaling.of(evidence.cluster)
        for fix in node_pool_fixes(evidence.pod, evidence.cluster, autoscaler).items[:1]:
            return with_later_edits(edits, fix.edits)
        answer = autoscaler.answer(evidence.pod)
        full = answer.suitable_groups if answer.obstacle is Obstacle.LIMIT else ()
        higher = dict.fromkeys(higher_maxima(full, self.max_nodes, self.cluster))
        return (*edits, *higher) if higher else ()

    def _can_be_added(self, edit: AddNode) -> bool:
        if self.cluster.nodes[edit.like].labels.get(ZONE) in self.lost_zones:
            return False
        scaling = self.autoscaling
        return scaling is None or not is_up_to(scaling.of(self.cluster), edit, self.cluster)

    def _with_node_for(self, pod: PodView, cluster: ClusterView, edits: Edits) -> Edits:
        added = [edit for edit in edits if isinstance(edit, AddNode)]
        room = self.max_nodes - sum(edit.count for edit in added)
        if room <= 0:
            return ()
        for edit in (*added, *filter(self._can_be_added, self._new_kinds(pod))):
            if not self._takes(edit, pod, cluster):
                continue
            edit_now = replace(edit, in_zone=edit.in_zone or needs_zone(pod.pod, self.cluster))
            if edit not in added:
                if all(edit.name != other.name for other in added):
                    # A higher maximum adds no node, as no pod waits for it yet.
                    return *edits, replace(edit_now, by_minimum=True)
                continue
            more = replace(edit_now, count=edit.count + min(edit.count, room))
            return tuple(more if each is edit else each for each in edits)
        return ()

    def _cordoned_node(self, evidence: Evidence) -> str:
        """Return a node that was cordoned before, and has nothing else against the pod."""
        closed = {*self.stay_cordoned, *closed_control_plane(evidence.pod, self.cluster)}
        traces = evidence.attempt.traces
        names = (name for name in self.cluster.cordoned if name in traces and name not in closed)
        is_only_way = all(group.stage is FunnelStage.STATE for group in evidence.left)
        return next((name for name in names if is_only_way and only_cordoned(traces[name])), "")

    def _new_kinds(self, pod: PodView) -> Iterator[AddNode]:
        target_pools = TargetPools(pod.pod, self.cluster)
        for name in (
            name for name in dict.fromkeys(self.models) if name in target_pools.open_nodes
        ):
            yield from filter(None, [node_like(self.cluster.nodes[name], pod.pod.spec.tolerations)])
        yield from node_copy_edits(pod, target_pools)
        if self.lost_zones:
            for name in sorted(target_pools.open_nodes):
                yield from filter(
                    None, [node_like(self.cluster.nodes[name], pod.pod.spec.tolerations)]
                )

    def _takes(self, edit: AddNode, pod: PodView, cluster: ClusterView) -> bool:
        """Return whether one more such node in this cluster would take the pod."""
        name = f"{edit.name}-next"
        cluster = cluster.with_objects(edit.objects([name], self.cluster))
        return name in self.scheduler.place(pod, cluster).feasible
