"""Could the workloads with the strategy OnDelete replace all their pods after a change?

A new template does nothing to such a workload until its operator, or a person, deletes the pods.
That is simulated here, for all these workloads together, because they share nodes and quotas: a
quota may admit the first two larger pods and refuse the third.
"""

from collections.abc import Sequence
from functools import cached_property

from kschedx.base.record import Record, replace
from kschedx.changes.deploy.target import Target
from kschedx.changes.scenarios.missing_pods import why_pods_are_missing, why_undecided
from kschedx.changes.scenarios.summary import Summary
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.replay.simulate.change import Action, Apply, Settle, waits_for_deletion
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.run import Result
from kschedx.replay.simulate.scenario import Simulated
from kschedx.replay.simulate.simulation import Simulation


class ReplaceOldPods(Action):
    """A simulation action that deletes the outdated pods of workloads with the strategy OnDelete.

    Each pod is deleted once the replacement of the previous one is Ready.
    """

    owners: tuple[Owner, ...]

    def perform(self, simulation: Simulation) -> None:
        workloads = map(simulation.world.store.workloads.get, self.owners)
        rolling = [item.one_pod_at_a_time() for item in workloads if isinstance(item, Rollable)]
        Apply(tuple(rolling)).perform(simulation)
        Settle().perform(simulation)


class OnDeleteReplacements(Record, dict=True):
    """Simulates the replacement of all outdated pods of OnDelete workloads after a change."""

    run: Simulated
    """The simulation of the change itself."""
    targets: Sequence[Target]
    """The workloads that the change writes."""

    @cached_property
    def owners(self) -> tuple[Owner, ...]:
        """The OnDelete workloads that get a new template, and keep all their Ready pods."""
        waiting = (
            target for target in self.targets if waits_for_deletion(target.item, target.stored)
        )
        effects = map(self.run.result.effect_reader.effect_on, (target.owner for target in waiting))
        return tuple(
            effect.owner
            for effect in effects
            if effect.after.min >= effect.expected_ready_count > 0
        )

    @cached_property
    def result(self) -> Result:
        """The simulation of the change, followed by the replacements."""
        # Further actions modify a simulation, and the verdict still needs `run`. So repeat it, with
        # the same order of events, and continue the copy.
        repeated = self.run.scenario.simulate(self.run.world.choices.repeat())
        return repeated.result.continue_with(ReplaceOldPods(self.owners))

    @cached_property
    def newly_failing(self) -> list[Owner]:
        """The workloads whose replacement gets stuck for certain, and only after the change."""
        stuck = (owner for owner in self.owners if not self._rollout_of(owner).succeeds)
        return [
            owner
            for owner in stuck
            if not why_undecided(self.result.world, owner) and not self._was_stuck(owner)
        ]

    @property
    def doubted_starts(self) -> list[tuple[ObjectName, StartObstacle]]:
        """The workloads whose new pods start in the simulation, and may not in the cluster."""
        if not self.owners:
            return []
        doubts = self.result.world.starts.doubts
        return [(ObjectName(*owner), doubts[owner]) for owner in self.owners if owner in doubts]

    def count_replaced_pods(self, owner: Owner) -> int:
        """Return how many pods of a workload are replaced and Ready in the end."""
        return self._rollout_of(owner).updated_available_count

    def explain_failure(self, owner: Owner) -> Summary:
        """Return why a workload in `newly_failing` gets stuck."""
        world = self.result.world
        symptom = "a new pod would not start"
        if any(not live.node for live in world.store.pods_of_workload(owner)):
            symptom = "a new pod would stay Pending"
        elif world.refusal_of(owner):
            symptom = "a new pod would be refused"
        return replace(why_pods_are_missing(world, owner), symptom=symptom)

    def _rollout_of(self, owner: Owner) -> SimulatedRollout:
        """Return the simulated replacement of one workload's pods, seen as a rollout."""
        item = self.result.world.store.workloads[owner]
        assert isinstance(item, Rollable)
        scenario = self.run.scenario
        return SimulatedRollout(
            Rollout(scenario.control_plane, scenario.snapshot, [item]), self.result
        )

    def _was_stuck(self, owner: Owner) -> bool:
        """Return whether the workload could not have replaced its pods before the change either."""
        stored = self.run.world.initial.store.workloads.get(owner)
        if not isinstance(stored, Rollable):
            return False
        scenario = self.run.scenario
        restart = Rollout(scenario.control_plane, scenario.snapshot, [with_restart(stored, "next")])
        return not replace(restart, deletes_old_pods=True).simulate().succeeds
