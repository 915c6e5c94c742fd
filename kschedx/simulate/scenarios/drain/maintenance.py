"""Maintenance: nodes drained, and replaced if they are upgraded, simulated to the end."""

from __future__ import annotations

import enum
from collections.abc import Sequence
from functools import cached_property
from typing import Final

from kschedx.api.node import Node
from kschedx.api.quantity import amount, exact
from kschedx.api.record import Record, field
from kschedx.api.words import OnProgress
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.clock import Seconds, Timing
from kschedx.cluster.new_nodes import twin
from kschedx.cluster.ownership import Owner
from kschedx.cluster.placement import ZONE
from kschedx.simulate import nodes
from kschedx.simulate.autoscaler import doubt_missing_nodes
from kschedx.simulate.control_plane import SIMULATED, ControlPlane
from kschedx.simulate.events import CLIENT
from kschedx.simulate.eviction import EvictionApi
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.orders import Choices
from kschedx.simulate.scenarios.drain.kubectl import DrainedNode, DrainOptions, Kubectl
from kschedx.simulate.simulation import Simulation
from kschedx.simulate.world import World
from kschedx.snapshot.snapshot import Snapshot

AWAY_SECONDS: Final = 120
"""How long a node is away while it is upgraded or replaced."""


class ComesBack(enum.Enum):
    """What takes the place of a drained node."""

    UNCORDONED = "uncordoned"
    """The same node, with its name and its disks."""
    SAME_NAME = "same-name"
    """A new, empty machine of the same name."""
    NEW_NAME = "new-name"
    """A new, empty machine with a name of its own."""


class Replacement(Record):
    """How an upgrade replaces nodes."""

    surge: int = 0
    """So many new nodes come before the first old one goes."""
    at_once: int = 1
    """So many nodes are drained at the same time."""
    cordon_first: bool = False
    """Every old node is cordoned before the first one is drained."""
    comes_back: ComesBack = ComesBack.UNCORDONED
    by_force: bool = False
    """A node that does not get empty in time is replaced all the same."""
    allocatable: tuple[tuple[str, int], ...] = ()
    """How much more or less an upgraded node offers, by resource."""
    by_zone: bool = False
    """Every zone gets a new node before any gets a second one."""

    def upgraded(self, node: Node) -> Node:
        """The node with what its new version leaves for pods."""
        for resource, more in self.allocatable:
            had = amount(resource, node.status.allocatable.get(resource, "0"))
            node = node.with_allocatable(resource, exact(resource, max(had + more, 0)))
        return node


class Maintenance(Record):
    """Nodes to drain, in this order, and the conditions."""

    control_plane: ControlPlane
    snapshot: Snapshot
    nodes: tuple[str, ...]
    options: DrainOptions = field(default_factory=DrainOptions)
    replacement: Replacement | None = None
    """None: one kubectl drain of all these nodes, and nothing more."""
    timing: Timing = field(default_factory=Timing)
    first: tuple[Workload, ...] = ()
    """Workloads that are changed before the first drain; for a plain drain the nodes are cordoned
    by then."""

    def simulate(
        self, choices: Choices | None = None, on_progress: OnProgress = lambda *_: None
    ) -> SimulatedMaintenance:
        """Simulate one order of events, by default the least favourable one."""
        choices = choices or Choices()
        run = _Run(self, choices, on_progress)
        run.play()
        return SimulatedMaintenance(
            self,
            choices,
            run.world,
            tuple(run.drained),
            tuple(run.steps),
            run.broken,
            run.simulation.settled,
        )


class NodeStep(Record):
    """What was done to a node."""

    at: Seconds
    what: str
    """cordoned, removed, added, uncordoned, or how its drain ended."""
    node: str
    events: int
    """How many events of pods came before."""


class SimulatedMaintenance(Record):
    """How it ends in one order of events."""

    maintenance: Maintenance
    choices: Choices
    world: World
    """Must not change any more."""
    drained: tuple[DrainedNode, ...]
    """In the order in which they ended."""
    steps: tuple[NodeStep, ...]
    broken: frozenset[tuple[Owner, str]]
    """Controllers and revisions whose pods run without being Ready; new ones are not Ready either."""
    settled: bool
    """False if events would repeat without end."""

    @property
    def stopped_at(self) -> str:
        """The first node that was not drained, if that ended it."""
        replacement = self.maintenance.replacement
        if replacement is not None and replacement.by_force:
            return ""
        return next((each.node for each in self.drained if not each.drained), "")

    def is_new(self, live: LivePod) -> bool:
        """Whether a pod was created meanwhile."""
        first = self.world.initial.store.pods.get(live.key)
        return first is None or first.uid != live.uid

    @property
    def succeeds(self) -> bool:
        """Whether every node was drained, or removed by force."""
        return self.settled and not self.stopped_at


class _Run:
    """One simulated maintenance."""

    def __init__(self, maintenance: Maintenance, choices: Choices, on_progress: OnProgress) -> None:
        self._plan = maintenance
        self._on_progress = on_progress
        self.world = World(
            maintenance.control_plane, maintenance.snapshot, maintenance.timing, choices=choices
        )
        self.simulation = Simulation(self.world)
        self._api = EvictionApi(self.world)
        self.drained: list[DrainedNode] = []
        self.steps: list[NodeStep] = []
        self._fresh = 0
        self.broken = self._broken()

    def _broken(self) -> frozenset[tuple[Owner, str]]:
        """Revisions whose pods run without being Ready: their successors will not be either."""
        ready: dict[tuple[Owner, str], bool] = {}
        for live in self.world.store.pods.values():
            if live.owner is not None and live.active and live.pod.status.phase == "Running":
                revision = live.owner, live.revision
                ready[revision] = ready.get(revision, False) or live.ready
        return frozenset(revision for revision, any_ready in ready.items() if not any_ready)

    def play(self) -> None:
        """Drain, replace, next."""
        self.world.never_ready = lambda live: (live.owner, live.revision) in self.broken
        names = set(self._plan.nodes)
        for live in self.world.store.pods.values():
            owner = self.world.store.workload_of(live)
            if live.node in names and owner is not None:
                self.world.watched.add(owner)
        index = self.world.initial.budgets
        there = (live.pod for live in self.world.store.pods.values() if live.node in names)
        self.simulation.disruption.count_anew(
            sorted({key for pod in there for key in index.of(pod)})
        )
        self.simulation.start()
        if self._plan.first:
            for name in self._plan.nodes if self._plan.replacement is None else ():
                self._note("cordoned", name)
                nodes.cordon(self.world, name)
            self.simulation.change(self._plan.first)
            self.simulation.run()
            self.simulation.wait()
        if self._plan.replacement is None:
            self._drain([self._plan.nodes])
        else:
            self._replace_all(self._plan.replacement)
        self.simulation.run()  # the last new pods start
        pods = self.world.store.pods.values()
        doubt_missing_nodes(self.world, (own for own in pods if own.uid.startswith(SIMULATED)))

    def _note(self, what: str, node: str, at: Seconds | None = None) -> None:
        at = self.world.now if at is None else at
        self.steps.append(NodeStep(at, what, node, len(self.world.events)))

    def _replace_all(self, how: Replacement) -> None:
        if how.cordon_first:
            for name in self._plan.nodes:
                self._note("cordoned", name)
                nodes.cordon(self.world, name)
        if how.surge:
            self._wait_for_machines()
            for _ in range(how.surge):
                self._add_fresh()
            self._rest()
        for begin in range(0, len(self._plan.nodes), how.at_once):
            batch = self._plan.nodes[begin : begin + how.at_once]
            drained = self._drain([(name,) for name in batch])
            self._wait_for_machines()
            if not drained and not how.by_force:
                return
            for name in batch:
                self._bring_back(name, how)
            self._rest()
            self._on_progress("nodes", begin + len(batch), len(self._plan.nodes))
        if how.comes_back is not ComesBack.NEW_NAME and self._fresh:
            self._remove_fresh()

    def _bring_back(self, name: str, how: Replacement) -> None:
        if how.comes_back is ComesBack.UNCORDONED:
            self._note("uncordoned", name)
            nodes.uncordon(self.world, how.upgraded(self.world.cluster.nodes[name].node))
            return
        self._note("removed", name)
        nodes.remove(self.world, name)
        if how.comes_back is ComesBack.SAME_NAME:
            self._add(name, name)
        else:
            self._add_fresh()

    def _remove_fresh(self) -> None:
        """The old nodes are back: those that stood in for them go."""
        names = [f"new-{number + 1}" for number in range(self._fresh)]
        self._drain([(name,) for name in names])
        for name in names:
            self._note("removed", name)
            nodes.remove(self.world, name)
        self._wait_for_machines()

    @cached_property
    def _models(self) -> tuple[str, ...]:
        """The old nodes, in the order in which new ones like them come."""
        names, old = self._plan.nodes, self._plan.snapshot.all(Node)
        if self._plan.replacement is None or not self._plan.replacement.by_zone:
            return names
        first = {old[name].labels.get(ZONE): name for name in reversed(names)}.values()
        return tuple(sorted(names, key=lambda name: name not in first))

    def _add_fresh(self) -> None:
        """The next new node, like the old one whose turn it is; as many as there are old ones."""
        if self._fresh < len(self._plan.nodes):
            like = self._models[self._fresh]
            self._fresh += 1
            self._add(f"new-{self._fresh}", like)

    def _add(self, name: str, like: str) -> None:
        self._note("added", name)
        old = self._plan.snapshot.all(Node)[like]
        how = self._plan.replacement or Replacement()
        nodes.add(self.world, how.upgraded(twin(old, name)), old)

    def _drain(self, calls: Sequence[tuple[str, ...]]) -> bool:
        """Drain with one kubectl for each of these groups; whether all nodes got empty."""
        for name in (name for names in calls for name in names):
            if not self.world.cluster.nodes[name].node.spec.unschedulable:
                self._note("cordoned", name)
        running = [Kubectl(self.world, self._api, names, self._plan.options) for names in calls]

        def ended() -> bool:
            over = [each.advance() for each in running]
            return all(over)

        def stuck() -> bool:
            return self.world.at_rest and all(each.hopeless for each in running)

        while self.simulation.settled and not ended():
            self.simulation.run(until=lambda: ended() or stuck())
            if not ended():
                for each in running:
                    each.give_up()
        results = [result for each in running for result in each.results]
        for result in results:
            self._note(result.ending, result.node, result.ended)
        self.drained += results
        return all(result.drained for result in results)

    def _wait_for_machines(self) -> None:
        """Let the time pass that it takes to upgrade or replace a machine."""
        self._let_pass(AWAY_SECONDS)

    def _rest(self) -> None:
        """A step follows the one before it almost at once."""
        self._let_pass(1)

    def _let_pass(self, seconds: int) -> None:
        """Recordings wait instead until nothing happens any more."""
        if self._plan.timing.still_seconds is not None:
            self.simulation.run()
            self.simulation.wait()
            return
        then = self.world.now + seconds
        self.world.event_queue.add(then, CLIENT, lambda: None)
        self.simulation.run(until=lambda: self.world.now >= then)
