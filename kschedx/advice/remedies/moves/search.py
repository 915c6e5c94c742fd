"""Searches for the fewest and least harmful pods to move, so that Pending pods get a node.

A move cordons a node and evicts one of its pods, and the scheduler then chooses the node of the
replacement. The search replays moves one at a time, as the commands of `MovePod` make them. It is
depth-first, and allows one move, then two, and so on. When a freed node is uncordoned, competitors
get the first turn: the other Pending pods whose priority is at least as high.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import islice
from typing import Final

from kschedx.advice.edits.move_price import MovePrice
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.fixes import MoveOutcome
from kschedx.advice.remedies.moves.movable import MovablePods
from kschedx.advice.remedies.moves.removals import (
    Pods,
    Removals,
    max_pods_placed,
    room_after_removals,
)
from kschedx.advice.remedies.moves.spare_room import SpareRoom
from kschedx.advice.remedies.new_nodes.counts import takes_node
from kschedx.base.record import Record, replace
from kschedx.base.work import Allowance, SearchKind, Units, charge_work, stop_if_out_of_work
from kschedx.diagnosis.forecasts.deletions import is_affinity_partner
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.quantity import CPU
from kschedx.model.cluster.scheduling.placement import is_tolerated
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.rules import Rules
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.placing import quick_attempt
from kschedx.rows.evictions import work_seconds

MAX_MOVES: Final = 5
MAX_HARMLESS_MOVES: Final = 3
"""The most moves in a harmless plan, and in any plan that precedes a rollout or a drain."""
_MAX_SETS_PER_NODE: Final = 24
"""How many sets of pods of one size are tried on a node."""


class MovePlan(Record):
    """The result of a search for pods to move."""

    outcome: MoveOutcome
    moves: tuple[MovePod, ...] = ()
    nodes: tuple[str, ...] = ()
    """The node that each waiting pod gets."""
    competitors: tuple[str, ...] = ()
    """The keys of other Pending pods that may take the room first. The plan makes none for them."""


class _State(Record):
    """The cluster after some moves."""

    cluster: ClusterView
    waiting: Pods
    """The pods that the plan is for, and that have no node yet."""
    moves: tuple[MovePod, ...] = ()
    cordoned: tuple[str, ...] = ()
    """The nodes that the plan keeps cordoned at this point."""
    placed: tuple[tuple[str, str], ...] = ()
    """(pod key, node name) for each waiting pod or competitor that has got a node."""

    @property
    def key(self) -> object:
        """A value that is equal for states with the same cordons and moves, in any order."""
        return frozenset((move.pod, move.new_node) for move in self.moves), self.cordoned


class MoveSearch:
    """One search for moves, for Pending pods of the same workload or with the same cause."""

    def __init__(  # noqa: PLR0913 - the last three are options
        self,
        pods: Sequence[PodView],
        cluster: ClusterView,
        scheduler: Scheduler,
        may_move: Callable[[PodView], bool] = lambda _: True,
        suspects: Iterable[Collection[str]] = (),
        *,
        max_moves: int = MAX_MOVES,
    ) -> None:
        """Prepare a search that makes room for `pods`.

        `suspects` are sets of keys of pods that may be in the way other than by their requests,
        such as pods that hold devices, or that an anti-affinity counts in a whole zone.
        """
        self.waiting = tuple(pods)
        self._start = _State(cluster, self.waiting)
        self._scheduler = scheduler
        self._movable = MovablePods(pods[0], cluster)
        self._room = SpareRoom(cluster)
        self._may_move = may_move
        self._max_moves = max_moves
        self._suspects = [tuple(filter(None, map(cluster.find_pod, keys))) for keys in suspects]

        keys = {pod.key for pod in pods}
        lowest_priority = min(pod.priority for pod in pods)
        others = (pod for key, pod in cluster.waiting.items() if key not in keys)
        self._competitors = [pod for pod in others if pod.priority >= lowest_priority]
        self._competitors.sort(key=lambda pod: (-pod.priority, pod.key))

        # `_search` resets these three. A search is "cut short" if it may have left out sets of
        # pods. It then ends with LIMIT (a plan may exist) instead of NONE (there is no plan).
        self._max_price = MovePrice.HARMLESS
        self._was_cut_short = False
        self._seen: set[object] = set()

        # Caches, since each deeper search repeats the steps of the one before.
        self._removals: dict[object, Removals | None] = {}
        self._known_sets: dict[object, list[Pods]] = {}
        self._evictions: dict[object, _State | None] = {}
        self._rooms: dict[object, Sequence[int]] = {}

    @cached_property
    def harmless_plan(self) -> MovePlan:
        """A plan with up to three harmless moves that no other waiting pod can spoil."""
        return self._search(MovePrice.HARMLESS, min(self._max_moves, MAX_HARMLESS_MOVES))

    def best_plan(self) -> MovePlan:
        """Return a harmless plan, or else the plan with the fewest moves at any price.

        A plan at any price makes no room for competitors, and only names them.
        """
        if self.harmless_plan.moves:
            return self.harmless_plan
        competitors = self._competitors
        self._competitors = []
        plan = self._search(max(MovePrice), self._max_moves)
        if not plan.moves:
            return plan
        after_moves = self._start.cluster
        for move in plan.moves:
            after_moves = move.apply_to_cluster(after_moves)
        freed_nodes = [after_moves.nodes[name] for name in plan.nodes]
        competitor_keys = []
        for pod in competitors:
            if any(self._would_take_node(pod, after_moves, node) for node in freed_nodes):
                competitor_keys.append(pod.key)
        return replace(plan, competitors=tuple(competitor_keys))

    def replay_moves(self, keys: Sequence[str]) -> tuple[MovePod, ...]:
        """Return the moves of the pods with these keys, in this order, without a search.

        The nodes of all these pods are cordoned first. Return () if a replacement gets no node.
        """
        pods = list(filter(None, map(self._start.cluster.find_pod, keys)))
        nodes = tuple(dict.fromkeys(pod.pod.spec.node_name for pod in pods))
        cordoned_state = self._with_cordons(self._start, nodes)
        # With a limit of 0, no other pod is moved to make room for a replacement.
        end_state = next(self._move_all(tuple(pods), cordoned_state, limit=0), None)
        return () if end_state is None else self._build_plan(end_state).moves

    def _search(self, max_price: MovePrice, max_moves: int) -> MovePlan:
        """Return the plan with the fewest moves, or a plan without moves that says why not."""
        self._max_price = max_price
        self._was_cut_short = False
        if Ability.FILTER_NODE not in self._scheduler.abilities:
            return MovePlan(MoveOutcome.LIMIT)  # This scheduler cannot test a pod on a single node.
        with Allowance(SearchKind.MOVES):
            # Pricing pods is most of the work of a search, so the first check does without prices.
            has_several_pods = len(self.waiting) > 1
            if has_several_pods and not self._may_place_all(self._start, max_moves, max_price=None):
                return MovePlan(MoveOutcome.NONE)
            if not self._room.may_suffice(self.waiting, self._nodes_to_free(), self._can_be_moved):
                return MovePlan(MoveOutcome.NONE)
            for limit in range(1, max_moves + 1):
                self._seen = set()
                end_state = next(self._place_all(self._start, limit), None)
                if end_state is not None and end_state.moves:
                    return self._build_plan(end_state)
            return MovePlan(MoveOutcome.LIMIT if self._was_cut_short else MoveOutcome.NONE)
        # The `with` block is left early if the search has used up its allowance of work.
        return MovePlan(MoveOutcome.LIMIT)

    def _nodes_to_free(self) -> Iterator[str]:
        """Yield the nodes that the waiting pods could get, and the nodes of the suspects."""
        cluster = self._start.cluster
        for pod in self.waiting:
            tolerates_cordon = is_tolerated(UNSCHEDULABLE, pod.pod.spec.tolerations)
            closed_nodes = () if tolerates_cordon else cluster.cordoned_nodes
            yield from sorted(self._room.allowed_nodes(pod).difference(closed_nodes))
        for pods in self._suspects:
            for pod in pods:
                if pod.pod.spec.node_name in cluster.nodes:
                    yield pod.pod.spec.node_name

    def _build_plan(self, end_state: _State) -> MovePlan:
        """Return the plan that leads to a state, with what the commands of each move must know."""
        moves: list[MovePod] = []
        already_cordoned = self._start.cluster.cordoned_nodes
        all_cordons = dict.fromkeys(
            name for move in end_state.moves for name in (*move.also_cordons, move.node)
        )
        for index, move in enumerate(end_state.moves):
            later_moves = end_state.moves[index + 1 :]
            if later_moves:
                next_move = later_moves[0]
                stay_cordoned = (*next_move.also_cordons, next_move.node, *already_cordoned)
                cordons = (*move.also_cordons, move.node)
                uncordons = tuple(name for name in cordons if name not in stay_cordoned)
            else:
                # The last command also cleans up after a failed move, so it covers all nodes.
                uncordons = tuple(name for name in all_cordons if name not in already_cordoned)
            workload = self._movable.workload_key(move.pod)
            later_workloads = [self._movable.workload_key(later.pod) for later in later_moves]
            moves.append(
                replace(
                    move,
                    uncordons=uncordons,
                    is_first=not moves,
                    is_last=not later_moves,
                    awaits_ready=workload in later_workloads,
                )
            )
        keys = {pod.key for pod in self.waiting}
        nodes = tuple(node for key, node in end_state.placed if key in keys)
        return MovePlan(MoveOutcome.FOUND, tuple(moves), nodes)

    # The search. Each function yields states with at most `limit` moves in all.

    def _place_all(self, state: _State, limit: int) -> Iterator[_State]:
        """Yield the states after further moves in which all waiting pods have a node."""
        if not state.waiting:
            yield state
        elif len(state.moves) < limit and state.key not in self._seen:
            self._seen.add(state.key)
            moves_left = limit - len(state.moves)
            has_several_pods = len(state.waiting) > 1
            if has_several_pods and not self._may_place_all(state, moves_left, self._max_price):
                return
            for freed_state in self._make_room(state.waiting[0], state, limit):
                yield from self._place_all(freed_state, limit)
            if has_several_pods and not state.moves:
                yield from self._free_nodes_together(state, limit)

    def _free_nodes_together(self, state: _State, limit: int) -> Iterator[_State]:
        """Yield the end states of freeing one node for each waiting pod, all cordoned at once.

        If the nodes were freed one by one, a moved pod could land on the next node to be freed.
        """
        # Each of the other waiting pods needs at least one move too.
        max_moves_per_node = limit - len(state.waiting) + 1
        pods_by_node: dict[str, Pods] = {}
        for node, pods in self._ways_to_free_a_node(state.waiting[0], state, max_moves_per_node):
            pods_by_node.setdefault(node, pods)
            if len(pods_by_node) == len(state.waiting):
                break
        pods_to_move = tuple(pod for pods in pods_by_node.values() for pod in pods)
        cordoned_state = self._with_cordons(state, tuple(pods_by_node))
        if not 0 < len(pods_to_move) <= limit:
            return
        for moved_state in self._move_all(pods_to_move, cordoned_state, limit):
            end_state = self._with_cordons(moved_state, ())
            for node in pods_by_node:
                end_state = self._with_waiting_placed(end_state, node)
            if not end_state.waiting:
                yield end_state

    def _make_room(self, pod: PodView, state: _State, limit: int) -> Iterator[_State]:
        """Yield the states after a node was cordoned, freed for `pod`, and uncordoned again."""
        for node, pods in self._ways_to_free_a_node(pod, state, limit - len(state.moves)):
            cordoned_state = self._with_cordons(state, (*state.cordoned, node))
            for moved_state in self._move_all(pods, cordoned_state, limit):
                uncordoned_state = self._with_cordons(moved_state, state.cordoned)
                yield self._with_waiting_placed(uncordoned_state, node)

    def _move_all(self, pods: Pods, state: _State, limit: int) -> Iterator[_State]:
        """Yield the states after all `pods` have moved, in this order."""
        if not pods:
            yield state
            return
        later_pods = pods[1:]
        for moved_state in self._move(pods[0], state, limit - len(later_pods)):
            yield from self._move_all(later_pods, moved_state, limit)

    def _move(self, pod: PodView, state: _State, limit: int) -> Iterator[_State]:
        """Yield the states after the pod's move. If it fits nowhere, other pods move first."""
        if (moved_state := self._evict(pod, state)) is not None:
            yield moved_state
        elif len(state.moves) + 1 < limit:
            replacement, _ = state.cluster.with_replacement(pod.pod)
            for freed_state in self._make_room(replacement, state, limit - 1):
                if (moved_state := self._evict(pod, freed_state)) is not None:
                    yield moved_state

    # Which pods to try, and the checks that rule out hopeless choices early.

    def _ways_to_free_a_node(
        self, pod: PodView, state: _State, moves_left: int
    ) -> Iterator[tuple[str, Pods]]:
        """Yield a node's name, and the pods to move off that node so that `pod` fits.

        The suspects come first, then smaller sets before larger ones, and cheaper before costlier.
        """
        cluster = state.cluster
        moved_keys = {move.pod for move in state.moves}
        if not moved_keys and pod in self.waiting:
            for pods in self._suspects:
                if 0 < len(pods) <= moves_left and all(map(self._can_be_moved, pods)):
                    yield pods[0].pod.spec.node_name, pods
        names = self._room.allowed_nodes(pod).difference(state.cordoned)
        nodes = [node for name, node in cluster.nodes.items() if name in names]
        for size in range(1, moves_left + 1):
            charge_work(Units.NODE_OR_POD_PASSED * len(nodes))
            choices: list[tuple[str, Pods]] = []
            for node in nodes:
                if not self._may_fit(pod, node, size):
                    continue
                for pods in self._sets_to_remove(pod, state, node, size):
                    if moved_keys.isdisjoint(victim.key for victim in pods):
                        choices.append((node.name, pods))
            choices.sort(key=lambda choice: self._cost_key(choice[1]))
            yield from self._direct_moves_first(choices, cluster, moves_left - size)

    def _direct_moves_first(
        self, choices: Sequence[tuple[str, Pods]], cluster: ClusterView, spare_moves: int
    ) -> Iterator[tuple[str, Pods]]:
        """Yield the choices whose pods all have room elsewhere, and then the other feasible ones.

        A pod for which no other node has room needs at least one of the `spare_moves`.
        """
        indirect = []
        for name, pods in choices:
            stop_if_out_of_work()
            without_room = sum(
                not self._room.has_room_elsewhere(pod, name, cluster) for pod in pods
            )
            if not without_room:
                yield name, pods
            elif without_room <= spare_moves:
                indirect.append((name, pods))
        yield from indirect

    def _may_place_all(self, state: _State, moves_left: int, max_price: MovePrice | None) -> bool:
        """Return False if so few moves cannot free enough, wherever the moved pods go.

        If `max_price` is None, every pod counts as movable.
        """
        open_to_any = frozenset[str]().union(*set(map(self._room.allowed_nodes, state.waiting)))
        charge_work(Units.NODE_OR_POD_PASSED * len(open_to_any))
        rooms = (self._room_on(state.cluster.nodes[name], max_price) for name in open_to_any)
        return max_pods_placed(rooms, moves_left) >= len(state.waiting)

    def _room_on(self, node: NodeView, max_price: MovePrice | None) -> Sequence[int]:
        """Return how many waiting pods fit the node at best, after 0, 1, 2 and more removals."""
        key = node.name, node.pods, max_price
        if key not in self._rooms:
            removable = [pod for pod in node.pods if max_price is None or self._can_be_moved(pod)]
            pods = [pod for pod in self.waiting if node.name in self._room.allowed_nodes(pod)]
            self._rooms[key] = room_after_removals(pods, node, removable, self._max_moves)
        return self._rooms[key]

    def _may_fit(self, pod: PodView, node: NodeView, removals: int) -> bool:
        """Return False if the node lacks room for the pod, whichever `removals` pods leave it."""
        if (key := (pod.key, node.name, node.pods)) not in self._rooms:
            self._rooms[key] = room_after_removals([pod], node, node.pods, self._max_moves)
        return self._rooms[key][removals] > 0

    def _sets_to_remove(self, pod: PodView, state: _State, node: NodeView, size: int) -> list[Pods]:
        """Return the sets of `size` movable pods whose removal from the node lets `pod` fit."""
        stop_if_out_of_work()
        cluster = state.cluster
        # Unless a filter looks at other nodes, as for a topology spread, moves on other nodes do
        # not change the result. All states then share one entry in the cache.
        is_local = not cluster.cached_for_pods(self._reads_beyond_node, pod)
        key = pod.key, node.name, node.pods, self._max_price, is_local or state.key
        if key not in self._removals:
            charge_work(Units.NODE_OR_POD_PASSED * len(node.pods))
            rules = cluster.cached_for_pods(self._filter_rules, pod)
            # The pod may need the pods that its affinity matches, so these stay.
            removable = tuple(
                other
                for other in node.pods
                if self._can_be_moved(other) and not is_affinity_partner(pod, other, cluster)
            )
            self._removals[key] = Removals(rules, node, removable) if rules and removable else None
        if (removals := self._removals[key]) is None:
            return []
        if (key, size) not in self._known_sets:
            self._known_sets[key, size] = list(islice(removals.of_size(size), _MAX_SETS_PER_NODE))
        sets = self._known_sets[key, size]
        self._was_cut_short |= len(sets) == _MAX_SETS_PER_NODE
        charge_work(Units.PODS_CHOSEN_TO_MOVE * size * len(sets))
        return sets

    def _reads_beyond_node(self, cluster: ClusterView, pod: PodView) -> bool:
        return self._scheduler.depends_on_other_nodes(pod, cluster)

    def _filter_rules(self, cluster: ClusterView, pod: PodView) -> Rules | None:
        return self._scheduler.rules_if_tried(pod, cluster)

    def _can_be_moved(self, pod: PodView) -> bool:
        """Return whether the current search may move the pod, given its highest price."""
        if pod.key in self._start.cluster.waiting or not self._may_move(pod):
            return False
        price = self._movable.price(pod)
        return price is not None and price <= self._max_price

    def _cost_key(self, pods: Pods) -> tuple[float, ...]:
        """Return a sort key for a set of pods: by price, priority, lost work and requested cpu."""
        prices = sorted((self._movable.price(pod) or 0 for pod in pods), reverse=True)
        lost_seconds = (work_seconds(pod.pod, self._start.cluster) for pod in pods)
        return (
            *prices,
            max(pod.priority for pod in pods),
            sum(lost_seconds),
            sum(pod.requests.get(CPU, 0) for pod in pods),
        )

    # What the commands of a move do to the cluster.

    def _with_cordons(self, state: _State, names: tuple[str, ...]) -> _State:
        """Return the state with these nodes cordoned, and the plan's other cordons lifted.

        A node that was cordoned before the plan stays cordoned.
        """
        toggled = (set(names) ^ set(state.cordoned)).difference(self._start.cluster.cordoned_nodes)
        nodes = []
        for name in toggled:
            view = state.cluster.nodes[name]
            nodes.append(NodeView(view.node.with_cordon(unschedulable=name in names), view.pods))
        return replace(state, cluster=state.cluster.with_nodes(nodes), cordoned=names)

    def _evict(self, pod: PodView, state: _State) -> _State | None:
        """Return the state after the pod's move; None if its replacement gets no other node."""
        key = pod.key, state.moves, state.cordoned, state.placed
        if key not in self._evictions:
            self._evictions[key] = self._schedule_replacement(pod, state)
        return self._evictions[key]

    def _schedule_replacement(self, pod: PodView, state: _State) -> _State | None:
        """Compute the result of `_evict`, without its cache."""
        node = pod.pod.spec.node_name
        # This cheap check saves most runs of the scheduler.
        if not self._room.has_room_elsewhere(pod, node, state.cluster):
            return None
        replacement, cluster = state.cluster.without_pods([pod.key]).with_replacement(pod.pod)
        best_nodes = self._best_nodes(replacement, cluster)
        # A replacement that tolerates the cordon may land on a node that is being freed.
        if not best_nodes or not set(best_nodes).isdisjoint(state.cordoned):
            return None
        other_cordons = tuple(name for name in state.cordoned if name != node)
        price = self._movable.price(pod) or MovePrice.HARMLESS
        move = MovePod(pod.key, node, best_nodes[0], price, other_cordons)
        cluster = self._scheduler.bind(replacement, cluster, best_nodes[0])
        return replace(state, cluster=cluster, moves=(*state.moves, move))

    def _best_nodes(self, pod: PodView, cluster: ClusterView) -> tuple[str, ...]:
        """Return the nodes with the highest score for the pod; empty if it fits none."""
        attempt = quick_attempt(pod, cluster, self._scheduler)
        return attempt.best_nodes if attempt.outcome is FilterResult.FITS else ()

    def _with_waiting_placed(self, state: _State, node: str) -> _State:
        """Return the state after Pending pods have taken the freed node, the competitors first."""
        cluster = state.cluster
        placed = dict(state.placed)
        waiting = []
        for pod in self._competitors:
            if pod.key not in placed and self._would_take_node(pod, cluster, cluster.nodes[node]):
                cluster = self._scheduler.bind(pod, cluster, node)
                placed[pod.key] = node
        for pod in state.waiting:
            # The move of a suspect can also open another node than the freed one.
            may_fit = self._suspects or cluster.nodes[node].has_room_for(pod)
            if may_fit and (best_nodes := self._best_nodes(pod, cluster)):
                cluster = self._scheduler.bind(pod, cluster, best_nodes[0])
                placed[pod.key] = best_nodes[0]
            else:
                waiting.append(pod)
        return replace(state, cluster=cluster, waiting=tuple(waiting), placed=tuple(placed.items()))

    def _would_take_node(self, competitor: PodView, cluster: ClusterView, node: NodeView) -> bool:
        """Return whether a competitor that fitted no node before the moves now fits this one."""
        return takes_node(competitor, node, cluster, self._start.cluster, self._scheduler)
