"""The common interface of rollouts, drains, node failures and scripts that can be simulated.

A `Scenario` is such a change together with the cluster to which it is made. Its `simulate` method
runs it in one of the orders of events that Kubernetes allows, and returns the end state as a
`Simulated`. Code that searches for a failing order, or tests a fix, thus works with any scenario.
"""

from collections.abc import Callable
from functools import cached_property
from typing import Any, Protocol, Self

from kschedx.base.record import Record, replace
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.change import Action, Apply, Change
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.run import Result, run
from kschedx.replay.simulate.world import World


class Scenario(Record):
    """The base class of rollouts, drains, failures and scripts. Each builds its own `Change`."""

    control_plane: ControlPlane
    snapshot: Snapshot

    @property
    def cluster(self) -> ClusterView:
        """The cluster before the change."""
        return self.control_plane.initial_state(self.snapshot).cluster

    def simulate(self, choices: Choices | None = None) -> Simulated:
        """Simulate one order of events. By default, it is the one most likely to fail."""
        raise NotImplementedError

    def with_amended_workload(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        """Return a copy in which the change applies `amend(workload)` for the workload `owner`."""
        raise NotImplementedError

    def with_other_times(self) -> Self | None:
        """Return a copy with pessimistic start and stop times of pods (`Timing.less_favourable`).

        Return None if no action depends on the clock, as one with a timeout does.
        """
        return None

    def whole_simulation(self, part: Simulated) -> Simulated:
        """Return the simulation of the whole change, given `part`, a simulation of this scenario.

        The two differ only if this scenario is a part of a larger one, like a rollout in a script.
        """
        return part


class Simulated(Protocol):
    """The final state of a scenario, in one order of events."""

    @property
    def scenario(self) -> Scenario: ...
    @property
    def result(self) -> Result: ...
    @property
    def world(self) -> World: ...
    @property
    def effects(self) -> tuple[Effect, ...]: ...
    @property
    def succeeds(self) -> bool: ...


class PlainChange(Scenario):
    """A scenario that is only a list of actions, such as the creation of some workloads."""

    change: Change

    def simulate(self, choices: Choices | None = None) -> SimulatedChange:
        return SimulatedChange(self, run(self.control_plane, self.snapshot, self.change, choices))

    def with_amended_workload(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        def amend_action(action: Action) -> Action:
            if not isinstance(action, Apply):
                return action
            workloads = (
                amend(item) if Owner.of(item) == owner else item for item in action.workloads
            )
            return replace(action, workloads=tuple(workloads))

        actions = tuple(map(amend_action, self.change.actions))
        return replace(self, change=replace(self.change, actions=actions))


class SimulatedChange(Record, dict=True):
    """The final state of a `PlainChange`."""

    scenario: PlainChange
    result: Result

    @property
    def world(self) -> World:
        return self.result.world

    @property
    def effects(self) -> tuple[Effect, ...]:
        return self.result.effects

    @cached_property
    def succeeds(self) -> bool:
        """Whether each changed workload has exactly the pods that it wants, and all are Ready."""
        store = self.world.store
        return all(
            effect.after.min == effect.wanted == len(active_pods_of(effect.owner, store))
            for effect in self.effects
            if effect.is_change_target
        )
