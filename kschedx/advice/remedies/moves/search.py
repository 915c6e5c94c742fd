"""The search for the fewest and least harmful pods to move, so that waiting pods get a node.

Pods move one at a time, as the commands of `MovePod` move them. The scheduler chooses the node of
each replacement. When a freed node is uncordoned, other waiting pods get the first turn.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property, reduce
from itertools import islice, zip_longest
from typing import Final

from kschedx.advice.edits.move_price import Price
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.fix import MoveOutcome
from kschedx.advice.remedies.moves.movable import Movable
from kschedx.advice.remedies.moves.removals import Pods, Removals, most_placed, room_after_removals
from kschedx.advice.remedies.moves.spare_room import SpareRoom
from kschedx.advice.remedies.new_nodes.counts import takes_node
from kschedx.base.record import Record, replace
from kschedx.base.work import Allowance, SearchKind, Units, charge_work, stop_if_out_of_work
from kschedx.diagnosis.explain.forecasts.deletions import is_affinity_partner
from kschedx.diagnosis.rows.evictions import work_seconds
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.api.quantity import CPU
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import is_tolerated
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.rules import Rules
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.placing import quick_attempt

MAX_MOVES: Final = 5
MAX_HARMLESS_MOVES: Final = 3
"""Up to this many harmless moves come before new nodes that no command delivers."""
_MAX_SETS_PER_NODE: Final = 24


class MovePlan(Record):
    """The result of a search for pods to move."""

    outcome: MoveOutcome
    moves: tuple[MovePod, ...] = ()
    nodes: tuple[str, ...] = ()
    """The node that each waiting pod gets."""
    competitors: tuple[str, ...] = ()
    """The other waiting pods that may take the room first, and for which the plan has none."""


class _State(Record):
    """The cluster after some moves."""

    cluster: ClusterView
    waiting: Pods
    """The pods that the plan is for, and that have no node yet."""
    moves: tuple[MovePod, ...] = ()
    cordoned: tuple[str, ...] = ()
    placed: tuple[tuple[str, str], ...] = ()
    """Each waiting pod that has got a node, and that node."""

    @property
    def key(self) -> object:
        return frozenset((move.pod, move.place) for move in self.moves), self.cordoned


class MoveSearch:
    """One search, for some waiting pods of the same workload or the same cause."""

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
        """`suspects` are sets of pods that may be in the way, other than by their requests.

        Examples are pods that hold devices, and pods that a rule counts in a whole zone.
        """
        self.waiting = tuple(pods)
        self._start = _State(cluster, self.waiting)
        self._scheduler = scheduler
        self._movable = Movable(pods[0], cluster)
        self._room = SpareRoom(cluster)
        self._may_move = may_move
        self._max_moves = max_moves
        self._suspects = [tuple(filter(None, map(cluster.find, keys))) for keys in suspects]
        keys, lowest = {pod.key for pod in pods}, min(pod.priority for pod in pods)
        others = (pod for key, pod in cluster.waiting.items() if key not in keys)
        self._competitors = [pod for pod in others if pod.priority >= lowest]
        self._competitors.sort(key=lambda pod: (-pod.priority, pod.key))
        self._max_price = Price.HARMLESS
        self._was_cut_short = False
        self._seen: set[object] = set()
        self._removals: dict[object, Removals | None] = {}
        self._known_sets: dict[object, list[Pods]] = {}
        self._evictions: dict[object, _State | None] = {}
        self._rooms: dict[object, Sequence[int]] = {}

    @cached_property
    def harmless(self) -> MovePlan:
        """A plan with up to three harmless moves that no other waiting pod can spoil."""
        return self._search(Price.HARMLESS, min(self._max_moves, MAX_HARMLESS_MOVES))

    def best(self) -> MovePlan:
        """Return a harmless plan, or else the one with the fewest moves at any price.

        The latter makes no room for other waiting pods, and only names them.
        """
        if self.harmless.moves:
            return self.harmless
        competitors = self._competitors
        self._competitors = []
        if not (alone := self._search(max(Price), self._max_moves)).moves:
            return alone
        after = self._start.cluster
        for move in alone.moves:
            after = move.apply_to_cluster(after)
        nodes = [after.nodes[name] for name in alone.nodes]
        faster = (
            pod for pod in competitors if any(self._takes(pod, after, node) for node in nodes)
        )
        return replace(alone, competitors=tuple(pod.key for pod in faster))

    def in_order(self, keys: Sequence[str]) -> tuple[MovePod, ...]:
        """Return the moves of these pods, with all their nodes cordoned; none if one cannot fit."""
        pods = list(filter(None, map(self._start.cluster.find, keys)))
        nodes = tuple(dict.fromkeys(pod.pod.spec.node_name for pod in pods))
        end_state = next(
            self._move_all(tuple(pods), self._with_cordons(self._start, nodes), 0), None
        )
        return () if end_state is None else self._plan(end_state).moves

    def _search(self, max_price: Price, max_moves: int) -> MovePlan:
        self._max_price = max_price
        self._was_cut_short = False
        if Ability.FILTER_NODE not in self._scheduler.abilities:
            return MovePlan(MoveOutcome.LIMIT)
        with Allowance(SearchKind.MOVES):
            # Most of a search is the pricing of pods, which this first sum does without.
            if self.waiting[1:] and not self._may_place_all(self._start, max_moves, None):
                return MovePlan(MoveOutcome.NONE)
            if not self._room.may_suffice(self.waiting, self._first_nodes(), self._is_allowed):
                return MovePlan(MoveOutcome.NONE)
            for limit in range(1, max_moves + 1):
                self._seen = set()
                end_state = next(self._place_all(self._start, limit), None)
                if end_state is not None and end_state.moves:
                    return self._plan(end_state)
            return MovePlan(MoveOutcome.LIMIT if self._was_cut_short else MoveOutcome.NONE)
        return MovePlan(MoveOutcome.LIMIT)

    def _first_nodes(self) -> Iterator[str]:
        """Yield the nodes that the waiting pods could get, and those of the suspects."""
        cluster = self._start.cluster
        for pod in self.waiting:
            closed = (
                () if is_tolerated(UNSCHEDULABLE, pod.pod.spec.tolerations) else cluster.cordoned
            )
            yield from sorted(self._room.open_nodes(pod).difference(closed))
        hosts = (pod.pod.spec.node_name for pods in self._suspects for pod in pods)
        yield from filter(cluster.nodes.__contains__, hosts)

    def _plan(self, end_state: _State) -> MovePlan:
        moves = list[MovePod]()
        stay_cordoned = self._start.cluster.cordoned
        used = dict.fromkeys(
            name for each in end_state.moves for name in (*each.also_cordons, each.node)
        )
        for move, following in zip_longest(end_state.moves, end_state.moves[1:]):
            needed = (*following.also_cordons, following.node) if following else ()
            closed = (*move.also_cordons, move.node) if following else used
            done = tuple(name for name in closed if name not in (*needed, *stay_cordoned))
            workloads = [self._movable.workload(each.pod) for each in end_state.moves[len(moves) :]]
            moves.append(
                replace(
                    move,
                    uncordons=done,
                    is_first=not moves,
                    is_last=following is None,
                    awaits_ready=workloads[0] in workloads[1:],
                )
            )
        keys = {pod.key for pod in self.waiting}
        nodes = tuple(node for key, node in end_state.placed if key in keys)
        return MovePlan(MoveOutcome.FOUND, tuple(moves), nodes)

    # The search. Each function yields states with at most `limit` moves in all.

    def _place_all(self, state: _State, limit: int) -> Iterator[_State]:
        if not state.waiting:
            yield state
        elif len(state.moves) < limit and state.key not in self._seen:
            self._seen.add(state.key)
            left = limit - len(state.moves)
            if state.waiting[1:] and not self._may_place_all(state, left, self._max_price):
                return
            for freed in self._make_room(state.waiting[0], state, limit):
                yield from self._place_all(freed, limit)
            if state.waiting[1:] and not state.moves:
                yield from self._free_together(state, limit)

    def _free_together(self, state: _State, limit: int) -> Iterator[_State]:
        """Free a node for each waiting pod at once, as a moved pod would prefer the next one."""
        chosen: dict[str, Pods] = {}
        for node, pods in self._choices(state.waiting[0], state, limit - len(state.waiting) + 1):
            chosen.setdefault(node, pods)
            if len(chosen) == len(state.waiting):
                break
        moving = tuple(pod for pods in chosen.values() for pod in pods)
        closed = self._with_cordons(state, tuple(chosen))
        if 0 < len(moving) <= limit:
            for moved in self._move_all(moving, closed, limit):
                end_state = reduce(self._with_waiting_placed, chosen, self._with_cordons(moved, ()))
                if not end_state.waiting:
                    yield end_state

    def _make_room(self, pod: PodView, state: _State, limit: int) -> Iterator[_State]:
        """Yield the states in which pods have moved, so that a node had room for this one."""
        for node, pods in self._choices(pod, state, limit - len(state.moves)):
            closed = self._with_cordons(state, (*state.cordoned, node))
            for moved in self._move_all(pods, closed, limit):
                yield self._with_waiting_placed(self._with_cordons(moved, state.cordoned), node)

    def _move_all(self, pods: Pods, state: _State, limit: int) -> Iterator[_State]:
        if not pods:
            yield state
            return
        for after in self._move(pods[0], state, limit - len(pods[1:])):
            yield from self._move_all(pods[1:], after, limit)

    def _move(self, pod: PodView, state: _State, limit: int) -> Iterator[_State]:
        """Yield the state after the pod's move. If it fits nowhere, other pods move first."""
        if (after := self._evict(pod, state)) is not None:
            yield after
        elif len(state.moves) + 1 < limit:
            replacement = state.cluster.with_replacement(pod.pod)[0]
            freed = self._make_room(replacement, state, limit - 1)
            yield from filter(None, (self._evict(pod, each) for each in freed))

    # What to try

    def _choices(self, pod: PodView, state: _State, left: int) -> Iterator[tuple[str, Pods]]:
        """Yield a node and the pods to move off it: fewer pods first, and then cheaper ones."""
        cluster = state.cluster
        moved = {move.pod for move in state.moves}
        if not moved and pod in self.waiting:
            for pods in self._suspects:
                if 0 < len(pods) <= left and all(map(self._is_allowed, pods)):
                    yield pods[0].pod.spec.node_name, pods
        names = self._room.open_nodes(pod).difference(state.cordoned)
        nodes = [node for name, node in cluster.nodes.items() if name in names]
        for size in range(1, left + 1):
            charge_work(Units.NODE_OR_POD_PASSED * len(nodes))
            choices = [
                (node.name, pods)
                for node in nodes
                if self._may_fit(pod, node, size)
                for pods in self._sets(pod, state, node, size)
                if moved.isdisjoint(each.key for each in pods)
            ]
            choices.sort(key=lambda choice: self._rank(choice[1]))
            later = []
            for name, pods in choices:
                stop_if_out_of_work()
                homeless = sum(not self._room.has_place(each, name, cluster) for each in pods)
                if not homeless:
                    yield name, pods
                elif size + homeless <= left:
                    later.append((name, pods))
            yield from later

    def _may_place_all(self, state: _State, left: int, max_price: Price | None) -> bool:
        """Return False if so few moves cannot free enough, wherever the moved pods go.

        Without a `max_price`, every pod counts as movable.
        """
        open_to_any = frozenset[str]().union(*set(map(self._room.open_nodes, state.waiting)))
        charge_work(Units.NODE_OR_POD_PASSED * len(open_to_any))
        rooms = (self._room_on(state.cluster.nodes[name], max_price) for name in open_to_any)
        return most_placed(rooms, left) >= len(state.waiting)

    def _room_on(self, node: NodeView, max_price: Price | None) -> Sequence[int]:
        if (key := (node.name, node.pods, max_price)) not in self._rooms:
            removable = [pod for pod in node.pods if max_price is None or self._is_allowed(pod)]
            pods = [pod for pod in self.waiting if node.name in self._room.open_nodes(pod)]
            self._rooms[key] = room_after_removals(pods, node, removable, self._max_moves)
        return self._rooms[key]

    def _may_fit(self, pod: PodView, node: NodeView, removals: int) -> bool:
        """Return False if evicting any `removals` pods from the node leaves too little room."""
        if (key := (pod.key, node.name, node.pods)) not in self._rooms:
            self._rooms[key] = room_after_removals([pod], node, node.pods, self._max_moves)
        return self._rooms[key][removals] > 0

    def _sets(self, pod: PodView, state: _State, node: NodeView, size: int) -> list[Pods]:
        """Return the sets of `size` pods that make room. Most moves leave them as they were."""
        stop_if_out_of_work()
        cluster = state.cluster
        is_local = not cluster.cached_for_pods(self._reads_beyond_node, pod)
        key = pod.key, node.name, node.pods, self._max_price, is_local or state.key
        if key not in self._removals:
            charge_work(Units.NODE_OR_POD_PASSED * len(node.pods))
            rules = cluster.cached_for_pods(self._rules, pod)
            pods = (each for each in node.pods if self._is_allowed(each))
            free = tuple(each for each in pods if not is_affinity_partner(pod, each, cluster))
            self._removals[key] = Removals(rules, node, free) if rules and free else None
        if (removals := self._removals[key]) is None:
            return []
        if (key, size) not in self._known_sets:
            self._known_sets[key, size] = list(islice(removals.of_size(size), _MAX_SETS_PER_NODE))
        sets = self._known_sets[key, size]
        self._was_cut_short |= len(sets) == _MAX_SETS_PER_NODE
        charge_work(Units.PODS_CHOSEN_TO_MOVE * size * len(sets))
        return sets

    def _reads_beyond_node(self, cluster: ClusterView, pod: PodView) -> bool:
        return self._scheduler.reads_beyond_node(pod, cluster)

    def _rules(self, cluster: ClusterView, pod: PodView) -> Rules | None:
        return self._scheduler.rules_if_tried(pod, cluster)

    def _is_allowed(self, pod: PodView) -> bool:
        if pod.key in self._start.cluster.waiting or not self._may_move(pod):
            return False
        price = self._movable.price(pod)
        return price is not None and price <= self._max_price

    def _rank(self, pods: Pods) -> tuple[float, ...]:
        """Return a key that puts cheap moves first, then unimportant, young and small pods."""
        prices = sorted((self._movable.price(pod) or 0 for pod in pods), reverse=True)
        ages = (work_seconds(pod.pod, self._start.cluster) for pod in pods)
        return (
            *prices,
            max(pod.priority for pod in pods),
            sum(ages),
            sum(pod.requests.get(CPU, 0) for pod in pods),
        )

    # The steps of the commands

    def _with_cordons(self, state: _State, names: tuple[str, ...]) -> _State:
        toggled = ({*names} ^ {*state.cordoned}).difference(self._start.cluster.cordoned)
        changed = (state.cluster.nodes[name] for name in toggled)
        nodes = [
            NodeView(n.node.with_cordon(unschedulable=n.name in names), n.pods) for n in changed
        ]
        return replace(state, cluster=state.cluster.with_nodes(nodes), cordoned=names)

    def _evict(self, pod: PodView, state: _State) -> _State | None:
        """Return the state once the pod's replacement has a node; None if it gets no other one."""
        if (key := (pod.key, state.moves, state.cordoned, state.placed)) not in self._evictions:
            self._evictions[key] = self._replace(pod, state)  # each deeper search asks again
        return self._evictions[key]

    def _replace(self, pod: PodView, state: _State) -> _State | None:
        node = pod.pod.spec.node_name
        if not self._room.has_place(pod, node, state.cluster):  # this saves most attempts
            return None
        view, cluster = state.cluster.without_pods([pod.key]).with_replacement(pod.pod)
        winners = self._winners(view, cluster)
        if not winners or not set(winners).isdisjoint(state.cordoned):
            return None
        others = tuple(name for name in state.cordoned if name != node)
        move = MovePod(
            pod.key, node, winners[0], self._movable.price(pod) or Price.HARMLESS, others
        )
        cluster = self._scheduler.bind(view, cluster, winners[0])
        return replace(state, cluster=cluster, moves=(*state.moves, move))

    def _winners(self, pod: PodView, cluster: ClusterView) -> tuple[str, ...]:
        attempt = quick_attempt(pod, cluster, self._scheduler)
        return attempt.winners if attempt.outcome is FilterResult.FITS else ()

    def _with_waiting_placed(self, state: _State, node: str) -> _State:
        """Let the waiting pods take the freed node, those of others first."""
        cluster = state.cluster
        placed = dict(state.placed)
        waiting = []
        for pod in self._competitors:
            if pod.key not in placed and self._takes(pod, cluster, cluster.nodes[node]):
                cluster = self._scheduler.bind(pod, cluster, node)
                placed[pod.key] = node
        for pod in state.waiting:
            may_fit = self._suspects or cluster.nodes[node].has_room_for(pod)
            if may_fit and (winners := self._winners(pod, cluster)):
                cluster = self._scheduler.bind(pod, cluster, winners[0])
                placed[pod.key] = winners[0]
            else:
                waiting.append(pod)
        return replace(state, cluster=cluster, waiting=tuple(waiting), placed=tuple(placed.items()))

    def _takes(self, competitor: PodView, cluster: ClusterView, node: NodeView) -> bool:
        return takes_node(competitor, node, cluster, self._start.cluster, self._scheduler)
