"""Simulates what happens to Pending pods if nobody acts.

The simulation runs the controllers, the scheduler and any autoscaler until nothing changes. Its
`Outcome` says how many pods of a workload get nodes, so that an answer can tell whether the problem
will fix itself.
"""

from kschedx.base.record import cached_property, replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.experiment import (
    Experiment,
    WantedOutcome,
    has_too_many_pod_sizes,
    simulate_waiting,
)
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.world import World


class WaitingSimulations:
    """Runs and caches these simulations for one cluster, to which no fix has been applied."""

    def __init__(self, control_plane: ControlPlane, cluster: ClusterView) -> None:
        self.control_plane = control_plane
        self.cluster = cluster
        self._outcome_by_owner: dict[Owner | str, Outcome | None] = {}

    def experiment(self, pod: Pod) -> Experiment:
        """Return the setup of a simulation for the pod's workload, without running it."""
        return Experiment.of(self.control_plane, self.cluster.snapshot, pod)

    def outcome_for(self, pod: Pod) -> Outcome | None:
        """Simulate how far the pod's workload gets; None if that takes too much work."""
        key = owner_of(pod.metadata) or pod.key
        if key not in self._outcome_by_owner:
            # `Allowance` silently ends its block once the work is used up. None then stays cached.
            self._outcome_by_owner[key] = None
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                self._outcome_by_owner[key] = self.experiment(pod).outcome(WantedOutcome.ANY)
        return self._outcome_by_owner[key]

    def shared_outcome_for(self, pod: Pod, group: frozenset[str] = frozenset()) -> Outcome | None:
        """Like `of`, but read the outcome from one simulation that all workloads share.

        If `group` has the keys of pods, the outcome is about those instead of the pod's workload.
        """
        if (world := self._shared_simulation) is None:
            return None
        return replace(self.experiment(pod), group=group).outcome_in(world)

    @cached_property
    def _shared_simulation(self) -> World | None:
        """The final state of the shared simulation; None if it would take too much work."""
        if has_too_many_pod_sizes(self.cluster, self.control_plane.scheduler):
            return None
        return simulate_waiting(self.control_plane, self.cluster.snapshot)
