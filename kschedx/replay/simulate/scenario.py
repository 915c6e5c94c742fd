"""Scenario: a change with its cluster, which can be simulated in any order of events."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol, Self

from kschedx.base.record import Record, replace
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.change import Apply, Change, Step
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

    def amended(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        """Return the scenario that writes what a function makes of one of its workloads."""
        raise NotImplementedError

    def with_other_times(self) -> Self | None:
        """Return it with `Timing.less_favourable`; None if no step of it goes by the clock."""
        return None

    def whole(self, part: Simulated) -> Simulated:
        """Return the run of the whole change that a run of this scenario is a part of."""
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
    """Steps that need no analysis of their own, such as the creation of workloads."""

    change: Change

    def simulate(self, choices: Choices | None = None) -> SimulatedChange:
        return SimulatedChange(self, run(self.control_plane, self.snapshot, self.change, choices))

    def amended(self, owner: Owner, amend: Callable[[Any], Any]) -> Self:
        def in_step(step: Step) -> Step:
            if not isinstance(step, Apply):
                return step
            items = (amend(each) if Owner.of(each) == owner else each for each in step.workloads)
            return replace(step, workloads=tuple(items))

        return replace(
            self, change=replace(self.change, steps=tuple(map(in_step, self.change.steps)))
        )


class SimulatedChange(Record):
    """The final state of a `PlainChange`."""

    scenario: PlainChange
    result: Result

    @property
    def world(self) -> World:
        return self.result.world

    @property
    def effects(self) -> tuple[Effect, ...]:
        return self.result.effects

    @property
    def succeeds(self) -> bool:
        """Whether all pods of the changed workloads are Ready."""
        subjects = (each for each in self.effects if each.is_subject)
        return all(
            e.after.min == e.wanted == len(active_pods_of(e.owner, self.world.store))
            for e in subjects
        )
