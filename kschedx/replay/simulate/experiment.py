"""Tests a fix for Pending pods: simulates the edited cluster until nothing changes any more.

To find out whether "add a node" or "lower the memory request" gets a workload running, an
`Experiment` takes the cluster with those edits, simulates it, and returns the workload's `Outcome`.
Kubernetes leaves the order of many events open, such as which of two waiting pods gets free room.
So the least favourable order is simulated first, and further ones where the order may matter.

A `Choices` selects one order; a plain `Choices()` is the least favourable. `world.scale_up_varies`
says that pods have competed for an autoscaler's nodes, and `world.evictions` counts preemptions.
"""

import enum
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from itertools import chain, islice
from typing import Final, NamedTuple, Self

from kschedx.base.record import Record, replace
from kschedx.base.work import MAX_EXTRA_WORK, Units, extra_work_limit, stop_if_out_of_work
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner, owner_of, rollable_owner
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.autoscaler import mark_unknown_scale_ups
from kschedx.replay.simulate.change import (
    Action,
    Apply,
    Change,
    Cordon,
    DeletePods,
    MarkNew,
    Settle,
    Uncordon,
)
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import controller_of, why_not_simulated
from kschedx.replay.simulate.effect import BARE_POD, Range, Stop, StopCode
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.end_state import GroupEndState, read_outcome
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.placing import may_take_node
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.simulation import Simulation
from kschedx.replay.simulate.world import World

LACKING_STOP_CODES: Final = (StopCode.NO_NODE, StopCode.REFUSED, StopCode.CANNOT_START)
"""The stops at which a pod lacks something: a node, admission, or what it needs to start."""
_SAMPLE_SEEDS: Final = (282475249, 1622650073)
"""The seeds of the further orders of events that are sampled if pods compete for room."""
_MAX_SINGLE_JOINS: Final = 20
"""The most late nodes that join one by one. The rest join together.

Each node that joins alone makes the scheduler try all waiting pods again, which is slow.
"""
_WORK_SHARE_FOR_WAITING: Final = 2
"""The computing budget of `simulate_waiting`, as a multiple of `MAX_EXTRA_WORK`."""


class WantedOutcome(enum.Enum):
    """Which outcomes a caller has a use for.

    Once it is clear that the outcome is of no use, no further orders of events are simulated.
    """

    ANY = enum.auto()
    MAY_REACH_GOAL = enum.auto()
    """The pods get their nodes in at least one order of events, or the result is unknown."""
    REACHES_GOAL = enum.auto()
    """The pods get their nodes in every simulated order of events."""
    WITHOUT_VICTIMS = enum.auto()
    """Like `REACHES_GOAL`, and no pod is preempted."""

    def includes(self, outcome: Outcome) -> bool:
        if self is WantedOutcome.WITHOUT_VICTIMS:
            return outcome.reaches_goal and not outcome.victims
        if self is WantedOutcome.MAY_REACH_GOAL:
            return outcome.best_case.reaches_goal or bool(outcome.best_case.not_checked)
        return self is WantedOutcome.ANY or outcome.reaches_goal


class _SimulatedOrder(NamedTuple):
    """The simulation of one order of events, and the workload's outcome in it."""

    result: Result
    outcome: Outcome


class Experiment(Record, dict=True):
    """A cluster with the edits of a fix, and the workload that the fix should get running."""

    control_plane: ControlPlane
    before: InitialState
    """The cluster without the edits."""
    snapshot: Snapshot
    """The cluster with the edits."""
    owner: Owner
    """The workload whose outcome is wanted."""
    item: Rollable | None = None
    """The version of the workload to apply; None if its controller is not simulated."""
    sequential_nodes: Sequence[str] = ()
    """New nodes that join one at a time, each once the previous one has taken its pods."""
    late_joining_nodes: Sequence[str] = ()
    """New nodes that may join only after the other edits have had their effect.

    Both cases are simulated: they exist from the start, or they join later, one by one.
    """
    pending_pod_keys: frozenset[str] = frozenset()
    """The keys of the Pending pods that the outcome is about; empty for those of `owner`."""
    deleted_later: Sequence[str] = ()
    """Waiting pods that are deleted once `item` is applied. Until then, they may preempt."""
    other_workloads: Sequence[Workload] = ()
    """Other workloads that are applied with `item`."""
    samples_victims: bool = True
    """Whether to sample the chance in preemption. A search for fixes leaves that to the end."""
    is_unattended: bool = False
    """Whether nobody acts: each simulated controller goes on, and no hook outside it finishes."""

    @classmethod
    def of(cls, control_plane: ControlPlane, snapshot: Snapshot, pod: Pod) -> Self:
        """Return the experiment without edits, which shows what becomes of the pod's workload."""
        before = control_plane.initial_state(snapshot)
        item = rollable_owner(pod, snapshot)
        # An excerpt lacks some fields of its object, as in pasted
        # output.
        if item is not None and not (why_not_simulated(item) or snapshot.coverage.has_excerpts):
            return cls(control_plane, before, snapshot, Owner.of(item), item)
        # No controller is simulated, so the outcome is about the pods that exist.
        live = before.store.pods.get(pod.key)
        owner = live.owner if live else owner_of(pod.metadata)
        owner = owner or Owner(BARE_POD, pod.namespace, pod.name)
        top_owner = before.store.top_owner(owner)
        # Only an operator's workload has `direct_pod_owners`. It stands for all pods of a custom
        # resource.
        if top_owner != owner and before.store.workloads[top_owner].direct_pod_owners:
            owner = top_owner
        return cls(control_plane, before, snapshot, owner)

    @property
    def first_result(self) -> Result:
        """The simulation of the least favourable order of events."""
        return self._first_run.result

    def outcome(self, wanted: WantedOutcome = WantedOutcome.ANY) -> Outcome:
        """Return the workload's worst outcome over the orders of events that can differ."""
        result, first = self._first_run
        if result.world.count_unsimulated_pods(self.owner):
            # The workload has more pods than are simulated, so other orders add nothing.
            return first
        return self._outcome_over_all_orders(first, result.world, wanted)

    def failing_result(self) -> Result | None:
        """Return a simulation in which the workload falls short; None if no order shows that."""
        first = self._first_run
        orders = chain([first], self._other_orders(first.outcome, first.result.world))
        return next((order.result for order in orders if not order.outcome.reaches_goal), None)

    def with_next_rollout(self, outcome: Outcome) -> Outcome:
        """Add to a successful outcome what would stop a later `kubectl rollout restart`."""
        if self.item and outcome.stop is None and outcome.reaches_goal:
            result = self._first_run.result
            # The restart continues that simulation and changes it, so drop it from the cache.
            del vars(self)["_first_run"]
            return replace(outcome, next_rollout=find_stop_of_restart(result, self.item))
        return outcome

    @cached_property
    def _first_run(self) -> _SimulatedOrder:
        """The simulation of the least favourable order of events."""
        first = self._run(Choices())
        if first.result.world.scale_up_varies:
            # Pods compete for an autoscaler's nodes. A new node makes the scheduler retry all
            # waiting pods at once, the oldest first.
            return self._run(Choices(), by_age=True)
        return first

    def first_outcome(self) -> Outcome:
        """Simulate only one unfavourable order of events, with the oldest pods first."""
        return self._run(Choices(), by_age=True).outcome

    def simulate_to_end(self) -> Result:
        """Simulate one order of events to its end, even if the rollout is sure to complete."""
        return self._run(Choices(), by_age=True).result.continue_with(Settle())

    def outcome_in(self, world: World) -> Outcome:
        """Return the outcome in a simulation that has ended."""
        waiting = filter(None, map(world.store.pods.get, world.cache.pending_pods))
        replacements = (live for live in waiting if not world.initial.has_pod(live))
        if self.pending_pod_keys:
            pods = filter(None, map(world.store.pods.get, sorted(self.pending_pod_keys)))
            mark_unknown_scale_ups(world, [*pods, *replacements])
            return GroupEndState(
                world, self.owner, self.before, keys=self.pending_pod_keys
            ).outcome()
        mark_unknown_scale_ups(world, [*active_pods_of(self.owner, world.store), *replacements])
        outcome = read_outcome(world, self.owner, self.before)
        others = (read_outcome(world, Owner.of(item), self.before) for item in self.other_workloads)
        return replace(outcome, neighbours=tuple(map(Outcome.as_neighbour, others)))

    def _outcome_over_all_orders(
        self, first: Outcome, world: World, wanted: WantedOutcome
    ) -> Outcome:
        """Simulate the other orders of events, and sample more of them if pods preempt.

        `first` and `world` are the outcome and the end state of the first simulation.
        """
        # Further orders cannot improve the worst outcome. Only MAY_REACH_GOAL looks at the best.
        if wanted is not WantedOutcome.MAY_REACH_GOAL and not wanted.includes(first):
            return first
        outcomes = [first, *(order.outcome for order in self._other_orders(first, world))]
        worst = Outcome.worst_of(outcomes)
        if not wanted.includes(worst):
            return worst
        outcomes += self._sampled_outcomes(first, world)
        # Chance decides among equal victims, so look for those that no order has shown yet.
        search = chance.VictimSearch(outcomes, world)
        while self.samples_victims and not (search.is_settled or search.must_stop()):
            result, outcome = self._run(search.next_order(), by_age=True, with_ties=True)
            search.add(outcome, result.world)
        return search.outcome(self.before, self._end_state_in if self.samples_victims else None)

    def _end_state_in(self, choices: Choices) -> World:
        return self._run(choices, by_age=True, with_ties=True).result.world

    def _other_orders(self, first: Outcome, world: World) -> Iterator[_SimulatedOrder]:
        """Simulate the orders of events that the first simulation suggests trying."""
        if self.late_joining_nodes:
            yield self._run(Choices(), self.late_joining_nodes)
        old_nodes = self.before.cluster.nodes
        all_nodes = world.initial.cluster.nodes
        adds_several_nodes = len(all_nodes) > len(old_nodes) + 1
        if adds_several_nodes and len(all_nodes) <= chance.MAX_NODES_FOR_SAMPLING:
            # Real nodes join one by one.
            added = [
                name
                for name in all_nodes
                if name not in old_nodes and name not in self.sequential_nodes
            ]
            if first.others_placed or self._others_may_take([all_nodes[name] for name in added]):
                # The workload's pods may be in back-off each time, so that other pods come first,
                # even those of a lower priority.
                yield self._run(Choices(), added, others_first=True)
            if first.replaces_pods and self.item == self.before.store.workloads.get(self.owner):
                # A rollout goes on with the first node, and may preempt before the last has come.
                yield self._run(Choices(), added)
        # Where pods have raced for the same room, let another one win.
        for choices in world.choices.with_other_winners():
            yield self._run(choices)
        if first.victims or not first.reaches_goal or world.scale_up_varies:
            # The opposite of every choice shows how much better it can end.
            yield self._run(Choices(takes_last_option=True), with_ties=True)

    def _others_may_take(self, nodes: Sequence[NodeView]) -> bool:
        """Return whether a Pending pod of another workload could take one of these new nodes."""
        own_keys = {live.key for live in active_pods_of(self.owner, self.before.store)}
        own_keys |= self.pending_pod_keys
        others = (pod for key, pod in self.before.cluster.waiting.items() if key not in own_keys)
        return any(may_take_node(pod, node) for pod in others for node in nodes)

    def _sampled_outcomes(self, first: Outcome, world: World) -> Iterator[Outcome]:
        """Yield the outcomes of pseudo-random orders, if other pods compete with the workload's."""
        is_out_of_work = extra_work_limit()
        scale_up_varies = world.scale_up_varies
        has_several_preemptions = world.evictions.total() > 1
        may_differ = scale_up_varies or (
            has_several_preemptions and self._depends_on_preemption_timing(first, world)
        )
        if not may_differ:
            return
        for seed in _SAMPLE_SEEDS:
            if is_out_of_work():
                return
            choices = Choices(random_state=seed)
            outcome = self._run(choices, by_age=True).outcome
            yield outcome
            adds_nothing = outcome == first and not scale_up_varies
            if adds_nothing and len(world.cluster.nodes) > chance.MAX_NODES_FOR_SAMPLING:
                return  # in a large cluster, another simulation is not worth its cost

    def _depends_on_preemption_timing(self, first: Outcome, world: World) -> bool:
        """Return whether the timing of preemptions can matter to the workload.

        It cannot if all its pods get their nodes at second 0, before any victim stops, and no
        preemptor has a higher priority than one of them.
        """
        if first.victims or first.replaces_pods or not first.reaches_goal:
            return True
        pods = active_pods_of(self.owner, world.store)
        priorities = {live.key: live.view.priority for live in pods}
        lowest_priority = min(priorities.values(), default=0)
        return any(
            (event.code == "bound" and event.at_seconds > 0 and event.pod.key in priorities)
            or (event.code == "preempts" and event.pod.view.priority > lowest_priority)
            for event in world.events
        )

    def _run(
        self,
        choices: Choices,
        late: Sequence[str] = (),
        *,
        by_age: bool = False,
        others_first: bool = False,
        with_ties: bool = False,
    ) -> _SimulatedOrder:
        """Simulate one order of events.

        `late` are the nodes that join one by one, after all else has settled. `by_age` queues
        Pending pods of equal priority by age; otherwise the workload's own are normally last.
        `others_first` keeps the workload's pods out of the queue until the nodes have joined.
        `with_ties` lets `choices` also decide between nodes that are equally good.
        """
        plane = self.control_plane if with_ties else self.control_plane.without_ties
        change, completion = self._build_change(
            choices, late, by_age=by_age, others_first=others_first
        )
        result = run(plane, self.snapshot, change, choices)
        outcome = self.outcome_in(result.world)
        if completion.reached:
            outcome = as_completed(outcome)
        return _SimulatedOrder(result, outcome)

    def _build_change(
        self, choices: Choices, late: Sequence[str], *, by_age: bool, others_first: bool
    ) -> tuple[Change, CertainCompletion]:
        """Return the actions for `_run`, and the check that may end their simulation early."""
        store = self.control_plane.initial_state(self.snapshot).store
        stored = store.workloads.get(self.owner)
        item: Workload | None = self.item
        own_pods = {live.key: live for live in active_pods_of(self.owner, store)}
        # A node that joins later is in the snapshot already, but stays cordoned until then.
        setup: list[Action] = [Cordon((*self.sequential_nodes, *late))]
        if (
            stored
            and stored.runs_to_completion
            and len(own_pods) < stored.desired_pods == stored.replicas
        ):
            # This is a Job that lacks pods, as for a quota. Its controller goes on creating them.
            item = stored
            setup.append(MarkNew((self.owner,)))
        elif item is None and stored is not None and self.is_unattended:
            item = stored
        elif item is None and stored is not None and not stored.direct_pod_owners:
            # There is nothing to apply. Only an operator's workload (with `direct_pod_owners`)
            # keeps running.
            setup.append(_FreezeWorkload(self.owner))

        def is_late(pod: PodView) -> bool:
            # The workload's pods come last, except in the most favourable order of events.
            is_own = pod.key in own_pods
            return not is_own if choices.takes_last_option else is_own

        def queued_later(world: World) -> frozenset[str]:
            waiting = [own_pods[key] for key in world.cache.pending_pods if key in own_pods]
            # Between the deletion and the creation of a Job, any pod may take its room.
            is_recreated = any(map(self.before.has_pod_on_node, waiting))
            if others_first or (is_recreated and choices.choose(2) == 0):
                return frozenset(live.key for live in waiting)
            return frozenset()

        completion = CertainCompletion(self.owner)
        actions = (
            Apply((*self.other_workloads, *filter(None, [item]))),
            DeletePods(tuple(self.deleted_later)),
            *self._actions_to_join_nodes(late),
            _QueueHeldPods(),
            Settle(completion.check),
        )
        conditions = Conditions(
            outside_waits_never_end=self.is_unattended,
            keeps_first_order=True,
            is_queued_last=None if by_age else is_late,
            queued_later=queued_later,
            is_cut_off=stop_if_out_of_work,
        )
        subjects = frozenset([self.owner])
        return Change(actions, subjects, conditions=conditions, setup=tuple(setup)), completion

    def _actions_to_join_nodes(self, late: Sequence[str]) -> Iterator[Action]:
        """Yield the actions that uncordon the new nodes one by one."""
        if late:
            yield Settle()
        joining_with_last = late[_MAX_SINGLE_JOINS:-1]
        for name in (*late, *self.sequential_nodes):
            yield Uncordon(name)
            if name not in joining_with_last:
                yield Settle()


class _FreezeWorkload(Action):
    """Remove a workload whose controller is not simulated, so that its pods stay as they are."""

    owner: Owner

    def perform(self, simulation: Simulation) -> None:
        store = simulation.world.store
        parent = store.parent_of(self.owner)
        if parent is not None and self.owner in store.replica_sets_of(parent):
            del store.workloads[parent]  # a Deployment would look for its ReplicaSet
        del store.workloads[self.owner]


class _QueueHeldPods(Action):
    """Add the pods of `Conditions.queued_later` to the queue, unless they have changed."""

    def perform(self, simulation: Simulation) -> None:
        world = simulation.world
        for key in filter(world.queued_later.__contains__, world.initial.cluster.waiting):
            pod_at_start = world.initial.store.pods[key]
            if world.store.pods.get(key) is pod_at_start:
                world.enqueue(pod_at_start)


def as_completed(outcome: Outcome) -> Outcome:
    """Fill in the successful end of a rollout whose simulation `CertainCompletion` cut short."""
    all_ready = Range.of(outcome.wanted)
    effects = tuple(
        replace(effect, after=all_ready) if effect.is_change_target else effect
        for effect in outcome.effects
    )
    return replace(
        outcome, ready=outcome.wanted, placed=outcome.waiting, stop=None, effects=effects
    )


def find_stop_of_restart(result: Result, item: Rollable) -> Stop | None:
    """Restart a workload in a finished simulation, and return what stops its first new pod.

    Return None if that pod starts or may start, or if no restart can be simulated. This continues
    the simulation, so `result` is outdated afterwards.
    """
    world = result.world
    owner = Owner.of(item)
    if not item.replaces_pods or not world.is_idle:
        return None
    result.continue_with(Apply((with_restart(item),)), Settle(_until_pod_is_ready(world, owner)))
    mark_unknown_scale_ups(world, active_pods_of(owner, world.store))
    after = read_outcome(world, owner)
    if after.stop is None or after.stop.code not in LACKING_STOP_CODES:
        return None
    if after.ready or after.not_checked:  # a new pod has started, or it may
        return None
    return after.stop


def simulate_waiting(control_plane: ControlPlane, snapshot: Snapshot) -> World | None:
    """Simulate the unchanged cluster until it is idle, to see which Pending pods get a node.

    Return the end state, or None if the simulation exceeds its computing budget.
    """
    is_out_of_work = extra_work_limit(_WORK_SHARE_FOR_WAITING)
    change = Change(
        (Settle(lambda _: is_out_of_work()),), conditions=Conditions(is_cut_off=is_out_of_work)
    )
    world = run(control_plane.without_ties, snapshot, change).world
    return None if is_out_of_work() else world


def has_too_many_pod_sizes(cluster: ClusterView, scheduler: Scheduler) -> bool:
    """Return whether the Pending pods have so many sizes that `simulate_waiting` would give up.

    Each distinct set of requests needs at least one scheduling attempt of its own.
    """
    # Twice its limit, because an earlier simulation may have left some results in the cache.
    work_limit = 2 * _WORK_SHARE_FOR_WAITING * MAX_EXTRA_WORK
    work_per_attempt = Units.NODE_FILTERED * len(cluster.nodes)
    max_attempts = work_limit // max(work_per_attempt, 1)
    waiting = (pod for pod in cluster.waiting.values() if not pod.terminating)
    pod_by_size = {frozenset(pod.spec_requests.items()): pod for pod in waiting}
    if len(pod_by_size) <= max_attempts or Ability.FILTER_NODE not in scheduler.abilities:
        return False
    # Only a pod that the scheduler checks against all nodes costs a full attempt.
    tried = (
        pod for pod in pod_by_size.values() if scheduler.pre_enqueue_rejection(pod, cluster) is None
    )
    rules_of_pods = filter(None, (scheduler.rules_if_tried(pod, cluster) for pod in tried))
    on_all_nodes = (rules for rules in rules_of_pods if rules.prefilter_node_names is None)
    beyond_limit = islice(on_all_nodes, max_attempts, None)
    return any(beyond_limit)


def _until_pod_is_ready(world: World, owner: Owner) -> Callable[[World], bool]:
    """Return a function that tells whether a pod of `owner` has become Ready since this call."""
    first_new_event = len(world.events)

    def check(world: World) -> bool:
        stop_if_out_of_work()
        new_events = world.events[first_new_event:]
        return any(event.code == "ready" and event.workload == owner for event in new_events)

    return check


class CertainCompletion:
    """Detects when a rollout is certain to complete, so that its simulation can end early.

    That moment has come if nothing else happens in the cluster, no pod waits for the room that the
    rollout frees, and the controller can show that the rest of its pods will be replaced.
    """

    def __init__(self, owner: Owner) -> None:
        self._owner = owner
        self._checks = 0
        self.reached = False

    def check(self, world: World) -> bool:
        """Return whether the rollout is certain to complete. Call it when controllers are idle."""
        stop_if_out_of_work()
        self._checks += 1
        # The proof looks at every node, so it is tried at ever longer intervals.
        is_power_of_two = self._checks.bit_count() == 1
        if is_power_of_two and self._is_undisturbed(world):
            self.reached = controller_of(world, self._owner).is_sure_to_complete()
        return self.reached

    def _is_undisturbed(self, world: World) -> bool:
        """Return whether all planned events are the workload's, and nothing else can stop it."""
        own_pods = set(world.store.pods.keys_of(self._owner))
        subjects = world.event_queue.subjects
        quotas = world.snapshot.all(ResourceQuota).values()
        return (
            self._owner in world.store.workloads
            and not world.not_checked
            and not world.cache.pending_pods
            and all(subject == self._owner or subject in own_pods for subject in subjects)
            and not any(quota.namespace == self._owner.namespace for quota in quotas)
        )
