"""Simulates what happens to waiting pods if nobody acts."""

from kschedx.base.record import cached_property, replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.experiment import Experiment, Wanted, after_waiting, is_too_varied
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.world import World


class WaitingSimulations:
    """The simulations of one unchanged cluster."""

    def __init__(self, control_plane: ControlPlane, cluster: ClusterView) -> None:
        self.control_plane = control_plane
        self.cluster = cluster
        self._known: dict[Owner | str, Outcome | None] = {}

    def experiment(self, pod: Pod) -> Experiment:
        return Experiment.of(self.control_plane, self.cluster.snapshot, pod)

    def of(self, pod: Pod) -> Outcome | None:
        """Return how far the pod's workload gets; None at the work limit."""
        key = owner_of(pod.metadata) or pod.key
        if key not in self._known:
            self._known[key] = None
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                self._known[key] = self.experiment(pod).outcome(Wanted.ANY)
        return self._known[key]

    def among_all(self, pod: Pod, group: frozenset[str] = frozenset()) -> Outcome | None:
        """Like `of`, but from one simulation that all share. A `group` replaces the workload."""
        if (world := self._all_waiting) is None:
            return None
        return replace(self.experiment(pod), group=group).outcome_in(world)

    @cached_property
    def _all_waiting(self) -> World | None:
        if is_too_varied(self.cluster, self.control_plane.scheduler):
            return None
        return after_waiting(self.control_plane, self.cluster.snapshot)
