"""Experiment: a cluster with some edits, simulated for one workload until nothing changes."""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple, Self

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.work import MAX_EXTRA_WORK, Units, extra_work_limit, stop_if_out_of_work
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner, owner_of, rollable_owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.autoscaler import mark_unknown_scale_ups
from kschedx.replay.simulate.change import (
    Apply,
    Change,
    Cordon,
    DeletePods,
    MarkNew,
    Settle,
    Step,
    Uncordon,
)
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import controller_of, why_not_simulated
from kschedx.replay.simulate.effect import BARE_POD, Range
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.end_state import GroupEndState, read_outcome
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.outcome import Outcome, Stop, StopCode, StuckNeighbour
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.world import World

LACKS: Final = (StopCode.NO_NODE, StopCode.REFUSED, StopCode.CANNOT_START)
_SAMPLES: Final = (282475249, 1622650073)
"""The seeds of the further orders of events that are sampled if pods compete for room."""
_MAX_SINGLE_JOINS: Final = 20
"""Further late nodes join together, as each that joins alone has all waiting pods tried again."""
_SHARE_OF_WAITING: Final = 2
"""The work for the outcomes of all waiting pods, as a multiple of `MAX_EXTRA_WORK`."""


class Wanted(enum.Enum):
    """The outcomes that a caller uses. For any other, few orders of events are simulated."""

    ANY = enum.auto()
    MAY_REACH_GOAL = enum.auto()
    REACHES_GOAL = enum.auto()
    WITHOUT_VICTIMS = enum.auto()
    """It reaches the goal, and evicts no pod."""

    def includes(self, outcome: Outcome) -> bool:
        if self is Wanted.WITHOUT_VICTIMS:
            return outcome.reaches_goal and not outcome.victims
        if self is Wanted.MAY_REACH_GOAL:
            return outcome.best.reaches_goal or bool(outcome.best.not_checked)
        return self is Wanted.ANY or outcome.reaches_goal


class _Trial(NamedTuple):
    """One simulated order of events."""

    result: Result
    outcome: Outcome


class Experiment(Record, dict=True):
    """A cluster after some edits, and the workload that they are for."""

    control_plane: ControlPlane
    before: InitialState
    """The cluster without the edits."""
    snapshot: Snapshot
    owner: Owner
    item: Rollable | None = None
    """The workload as it is applied; None if no controller acts for the pods of `owner`."""
    in_turn: Sequence[str] = ()
    """New nodes of which each takes pods only when the one before it has taken all it can."""
    late: Sequence[str] = ()
    """New nodes that may join one by one, after the other edits have had their effect."""
    group: frozenset[str] = frozenset()
    """The waiting pods that the outcome is about, if not those of `owner`."""
    deleted_later: Sequence[str] = ()
    """Waiting pods that are deleted once `item` is applied. Until then, they may preempt."""
    others: Sequence[Workload] = ()
    """Other workloads that are applied with `item`."""

    @classmethod
    def of(cls, control_plane: ControlPlane, snapshot: Snapshot, pod: Pod) -> Self:
        """Return the experiment without edits, in which the pod's workload only waits."""
        before = control_plane.initial_state(snapshot)
        item = rollable_owner(pod, snapshot)
        if item is not None and not (why_not_simulated(item) or snapshot.unknown):
            return cls(control_plane, before, snapshot, Owner.of(item), item)
        # No controller is simulated, so the outcome is about the pods that exist.
        live = before.store.pods.get(pod.key)
        owner = live.owner if live else owner_of(pod.metadata)
        owner = owner or Owner(BARE_POD, pod.namespace, pod.name)
        top = before.store.top_owner(owner)
        if top != owner and before.store.workloads[top].members:  # an operator owns its workload
            owner = top
        return cls(control_plane, before, snapshot, owner)

    def outcome(self, wanted: Wanted = Wanted.ANY) -> Outcome:
        """Simulate the least favourable order of events, and others if they can differ."""
        result, first = self._first_run
        if result.world.count_unsimulated_pods(self.owner):  # other orders add nothing
            return first
        return self._over_all_orders(first, result.world, wanted)

    def with_next_rollout(self, outcome: Outcome) -> Outcome:
        """Add what stops a later restart."""
        if self.item and outcome.stop is None and outcome.reaches_goal:
            result = self._first_run.result
            del vars(self)["_first_run"]  # the restart changes its world, so nobody else may get it
            return replace(outcome, next_rollout=next_rollout(result, self.item))
        return outcome

    @cached_property
    def _first_run(self) -> _Trial:
        first = self._run(Choices())
        if first.result.world.scale_up_varies:  # new nodes wake all pods at once, the oldest first
            return self._run(Choices(), by_age=True)
        return first

    def first_outcome(self) -> Outcome:
        """Simulate only one unfavourable order of events, with the oldest pods first."""
        return self._run(Choices(), by_age=True).outcome

    def to_its_end(self) -> Result:
        """Simulate one order of events, also beyond the point from which it is sure to complete."""
        return self._run(Choices(), by_age=True).result.continue_with(Settle())

    def outcome_in(self, world: World) -> Outcome:
        """Return the outcome in a simulation that has ended."""
        waiting = filter(None, map(world.store.pods.get, world.cache.waiting))
        replacements = (live for live in waiting if not world.initial.has(live))
        if self.group:
            pods = filter(None, map(world.store.pods.get, sorted(self.group)))
            mark_unknown_scale_ups(world, [*pods, *replacements])
            return GroupEndState(world, self.owner, self.before, keys=self.group).outcome()
        mark_unknown_scale_ups(world, [*active_pods_of(self.owner, world.store), *replacements])
        outcome = read_outcome(world, self.owner, self.before)
        others = (read_outcome(world, Owner.of(each), self.before) for each in self.others)
        return replace(
            outcome, stuck_neighbours=tuple(filter(None, map(StuckNeighbour.of, others)))
        )

    def _over_all_orders(self, first: Outcome, world: World, wanted: Wanted) -> Outcome:
        """Simulate the other orders of events, and sample more of them if pods preempt."""
        if wanted is not Wanted.MAY_REACH_GOAL and not wanted.includes(first):
            return first
        outcomes = [first, *self._other_outcomes(first, world)]
        worst = Outcome.worst_of(outcomes)
        if not wanted.includes(worst):
            return worst
        outcomes += self._sampled_outcomes(first, world)
        # Chance decides among equal victims, so look for those that no order has shown yet.
        search = chance.VictimSearch(outcomes, world)
        while not (search.is_settled or search.must_stop()):
            result, outcome = self._run(search.next_order(), by_age=True, with_ties=True)
            search.add(outcome, result.world)
        return search.outcome(self.before)

    def _other_outcomes(self, first: Outcome, world: World) -> Iterator[Outcome]:
        if self.late:
            yield self._run(Choices(), self.late).outcome
        old = self.before.cluster.nodes
        now = world.initial.cluster.nodes
        if len(old) + 1 < len(now) <= chance.MAX_NODES:  # nodes join one by one
            added = [name for name in now if name not in old and name not in self.in_turn]
            if first.others_placed:  # the back-off may let other pods come first on each
                yield self._run(Choices(), added, yields=True).outcome
            if first.replaces_pods and self.item == self.before.store.workloads.get(self.owner):
                # A rollout goes on with the first node, and may preempt before the last has come.
                yield self._run(Choices(), added).outcome
        # Where pods have raced for the same room, let another one win.
        for other in world.choices.with_other_winners():
            yield self._run(other).outcome
        if first.victims or not first.reaches_goal or world.scale_up_varies:
            # The opposite of every choice shows how much better it can end.
            yield self._run(Choices(last=True), with_ties=True).outcome

    def _sampled_outcomes(self, first: Outcome, world: World) -> Iterator[Outcome]:
        """Yield the outcomes of sampled orders, if pods compete for room with the workload's."""
        is_enough = extra_work_limit()
        varies = world.scale_up_varies
        has_victims = world.evictions.total() > 1
        if not (varies or (has_victims and self._is_involved(first, world))):
            return
        for seed in _SAMPLES:
            if is_enough():
                return
            choices = Choices(sample=seed)
            outcome = self._run(choices, by_age=True).outcome
            yield outcome
            if outcome == first and not varies and len(world.cluster.nodes) > chance.MAX_NODES:
                return  # a run is costly there, and this one has added nothing

    def _is_involved(self, first: Outcome, world: World) -> bool:
        """Return whether the timing of preemptions can matter to the workload.

        It cannot if all its pods have their nodes before any victim stops, and none may be one.
        """
        if first.victims or first.replaces_pods or not first.reaches_goal:
            return True
        own = {live.key: live.view.priority for live in active_pods_of(self.owner, world.store)}
        lowest = min(own.values(), default=0)
        return any(
            (event.code == "bound" and event.at > 0 and event.pod.key in own)
            or (event.code == "preempts" and event.pod.view.priority > lowest)
            for event in world.events
        )

    def _run(
        self,
        choices: Choices,
        late: Sequence[str] = (),
        *,
        by_age: bool = False,
        yields: bool = False,
        with_ties: bool = False,
    ) -> _Trial:
        """Simulate one order of events.

        `by_age` tries the oldest waiting pods first, and `yields` all others before its own.
        `with_ties` lets the choices also decide between nodes that are equally good.
        """
        plane = self.control_plane if with_ties else self.control_plane.without_ties
        change, completion = self._change(choices, late, by_age=by_age, yields=yields)
        result = run(plane, self.snapshot, change, choices)
        outcome = self.outcome_in(result.world)
        if completion.reached:
            outcome = _as_completed(outcome)
        return _Trial(result, outcome)

    def _change(
        self, choices: Choices, late: Sequence[str], *, by_age: bool, yields: bool
    ) -> tuple[Change, CertainCompletion]:
        store = self.control_plane.initial_state(self.snapshot).store
        stored = store.workloads.get(self.owner)
        item: Workload | None = self.item
        own = {live.key: live for live in active_pods_of(self.owner, store)}
        setup: list[Step] = [Cordon((*self.in_turn, *late))]
        if (
            stored
            and stored.runs_to_completion
            and len(own) < stored.desired_pods == stored.replicas
        ):
            item = stored  # it lacks pods, as for a quota, and goes on creating them
            setup.append(MarkNew((self.owner,)))
        elif item is None and stored is not None and not stored.members:
            setup.append(_Freeze(self.owner))

        def is_late(pod: PodView) -> bool:
            # Its own pods come last, except in the order that takes the opposite choices.
            return (pod.key in own) != choices.last

        def queued_later(world: World) -> frozenset[str]:
            waiting = [own[key] for key in world.cache.waiting if key in own]
            # Between the deletion and the creation of a Job, any pod may take its room.
            is_recreated = any(map(self.before.has_on_node, waiting))
            is_held = yields or (is_recreated and choices.choose(2) == 0)
            return frozenset(live.key for live in waiting if is_held)

        completion = CertainCompletion(self.owner)
        steps = (
            Apply((*self.others, *filter(None, [item]))),
            DeletePods(tuple(self.deleted_later)),
            *self._joining_nodes(late),
            _QueueHeldPods(),
            Settle(completion.check),
        )
        conditions = Conditions(
            keeps_first_order=True,
            is_late=None if by_age else is_late,
            queued_later=queued_later,
            is_cut_off=stop_if_out_of_work,
        )
        subjects = frozenset([self.owner])
        return Change(steps, subjects, conditions=conditions, setup=tuple(setup)), completion

    def _joining_nodes(self, late: Sequence[str]) -> Iterator[Step]:
        if late:
            yield Settle()
        for name in (*late, *self.in_turn):
            yield Uncordon(name)
            if name not in late[_MAX_SINGLE_JOINS:-1]:
                yield Settle()


class _Freeze(Step):
    """Let the pods of a workload stay as they are, since its controller is not simulated."""

    owner: Owner

    def perform(self, simulation: Simulation) -> None:
        del simulation.world.store.workloads[self.owner]


class _QueueHeldPods(Step):
    """Add the pods of `Conditions.queued_later` to the queue, unless they have changed."""

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        for key in filter(world.queued_later.__contains__, world.initial.cluster.waiting):
            if world.store.pods.get(key) is (live := world.initial.store.pods[key]):
                world.enqueue(live)


def _as_completed(outcome: Outcome) -> Outcome:
    """Return the outcome of a rollout that was not simulated to its certain end."""
    after = Range.of(outcome.wanted)
    effects = (replace(e, after=after) if e.is_subject else e for e in outcome.effects)
    return replace(
        outcome, ready=outcome.wanted, placed=outcome.waiting, stop=None, effects=tuple(effects)
    )


def next_rollout(result: Result, item: Rollable) -> Stop | None:
    """Restart a workload once all is done, and return what stops its first new pod."""
    world = result.world
    owner = Owner.of(item)
    if not item.replaces_pods or not world.is_idle:
        return None
    result.continue_with(
        Apply((with_restart_annotation(item),)), Settle(_first_pod_is_ready(world, owner))
    )
    mark_unknown_scale_ups(world, active_pods_of(owner, world.store))
    after = read_outcome(world, owner)
    if after.stop is None or after.stop.code not in LACKS:
        return None
    if after.ready or after.not_checked:  # a new pod has started, or it may
        return None
    return after.stop


def after_waiting(control_plane: ControlPlane, snapshot: Snapshot) -> World | None:
    """Return the cluster once nothing changes any more; None if that is too much work."""
    is_enough = extra_work_limit(_SHARE_OF_WAITING)
    change = Change((Settle(lambda _: is_enough()),), conditions=Conditions(is_cut_off=is_enough))
    world = run(control_plane.without_ties, snapshot, change).world
    return None if is_enough() else world


def is_too_varied(cluster: ClusterView, scheduler: Scheduler) -> bool:
    """Return whether one attempt for each size of waiting pod is too much for `after_waiting`."""
    # Twice its limit, because an earlier simulation may have left some results in the cache.
    limit = 2 * _SHARE_OF_WAITING * MAX_EXTRA_WORK
    work_per_attempt = Units.NODE_FILTERED * len(cluster.nodes)
    most = limit // max(work_per_attempt, 1)
    waiting = (pod for pod in cluster.waiting.values() if not pod.terminating)
    sizes = {frozenset(pod.spec_requests.items()): pod for pod in waiting}
    if len(sizes) <= most or Ability.FILTER_NODE not in scheduler.abilities:
        return False
    tried = (pod for pod in sizes.values() if scheduler.hold_verdict(pod, cluster) is None)
    rules = filter(None, (scheduler.rules_if_tried(pod, cluster) for pod in tried))
    on_all_nodes = (each for each in rules if each.narrowed_to is None)
    beyond_limit = islice(on_all_nodes, most, None)
    return any(beyond_limit)


def _first_pod_is_ready(world: World, owner: Owner) -> Callable[[World], bool]:
    seen = len(world.events)

    def check(world: World) -> bool:
        stop_if_out_of_work()
        return any(e.code == "ready" and e.workload == owner for e in world.events[seen:])

    return check


class CertainCompletion:
    """Watches a rollout for the moment from which it can only complete, and moves no other pod.

    That moment has come if nothing else happens in the cluster, no pod waits for the room that the
    rollout frees, and the controller is sure of its own pods.
    """

    def __init__(self, owner: Owner) -> None:
        self._owner = owner
        self._steps = 0
        self.reached = False

    def check(self, world: World) -> bool:
        """Return whether that moment has come. Call it whenever the controllers are idle."""
        stop_if_out_of_work()
        self._steps += 1
        # The proof looks at every node, so it is tried at ever longer intervals.
        is_power_of_two = self._steps.bit_count() == 1
        if is_power_of_two and self._is_undisturbed(world):
            self.reached = controller_of(world, self._owner).is_sure_to_complete()
        return self.reached

    def _is_undisturbed(self, world: World) -> bool:
        """Return whether only this workload has anything planned, and no pod waits."""
        owned = set(world.store.pods.keys_of(self._owner))
        quotas = world.snapshot.all(ResourceQuota).values()
        return (
            self._owner in world.store.workloads
            and not world.not_checked
            and not world.cache.waiting
            and all(each == self._owner or each in owned for each in world.event_queue.subjects)
            and not any(quota.namespace == self._owner.namespace for quota in quotas)
        )
