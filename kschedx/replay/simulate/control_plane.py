"""The schedulers, the autoscaler and the caches that all simulations of one cluster share.

One answer takes many simulations: of a rollout in several orders of events, and of each possible
fix. They all use one `ControlPlane`, so that a later simulation can reuse the scheduling decisions
and the indexes of an earlier one. What a single simulation changes is in its `World` instead.
"""

import copy
import sys
from collections.abc import Iterable, Mapping
from functools import cached_property, lru_cache
from typing import Final, Self

from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.factory import Autoscaling
from kschedx.replay.engine.scheduler import Ability, Decisions, Scheduler
from kschedx.replay.simulate.actors import Actors
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.refusals import DeniedPods, Refusals
lazy from kschedx.replay.simulate.assumed_room import AssumedRoomDecisions

_MAX_CACHED_KEYS: Final = 16384
"""Maximum number of pods whose equivalence key is cached."""
_MAX_CACHED_VIEWS: Final = 2048
"""Maximum number of PodView objects, and of NodeView objects, to keep in the cache."""


class SharedViews:
    """A factory for PodView and NodeView objects, which reuses an equal recent one if it can.

    A view is a pod or a node with the data that scheduling needs, such as its summed requests.
    One rollout is simulated several times. Each simulation creates the same pods and changes nodes
    in the same ways. Scheduling decisions are cached per view object, so sharing these objects lets
    one simulation reuse the decisions of another.
    """

    def __init__(self, accounting: Accounting) -> None:
        self._accounting = accounting
        self._pods: dict[tuple[str, str, str], PodView] = {}
        self.with_pod = lru_cache(_MAX_CACHED_VIEWS)(NodeView.with_pod)
        """A cached function that returns a node's view with one more pod."""
        self.without = lru_cache(_MAX_CACHED_VIEWS)(NodeView.without_pods)
        """A cached function that returns a node's view without some of its pods."""

    def of(self, pod: Pod) -> PodView:
        """Return the view of a pod, which is the same object as for an equal recent pod."""
        key = pod.metadata.name, pod.spec.node_name, pod.status.phase
        view = self._pods.get(key)
        if view is None or view.pod != pod:
            if len(self._pods) == _MAX_CACHED_VIEWS:
                self._pods.clear()
            view = self._pods[key] = PodView.of(pod, self._accounting)
        return view


class ControlPlane:
    """The parts of a cluster's control plane that all simulations share."""

    def __init__(  # noqa: PLR0913 - the parts of a control plane
        self,
        scheduler: Scheduler,
        server: Release,
        others: Mapping[str, Scheduler] = frozendict(),
        autoscaling: Autoscaling | None = None,
        refusals: Refusals | None = None,
        *,
        assumes_room: bool = False,
    ) -> None:
        """Set up the control plane.

        `server` is the Kubernetes release of the API server and the controllers. `others` holds
        further schedulers by schedulerName. `assumes_room` is for a cluster of which only
        namespaces were read. Raises KschedxError if `scheduler` does not support simulations.
        """
        scheduler.require(Ability.SIMULATE)
        self.scheduler = scheduler
        self.server = server
        self.autoscaling = autoscaling
        self.others = others
        self.refusals = refusals or Refusals(Snapshot({}), server)
        """Tells why the API server would refuse a new pod."""
        self.actors = Actors()
        """What is wrong with the real cluster's controllers, autoscalers and provisioners."""
        self._assumes_room = assumes_room
        self.decisions = self._new_decisions()
        """Decides where pods are scheduled, and caches those decisions."""
        self.views = SharedViews(scheduler.accounting)
        self.equivalence_key = lru_cache(_MAX_CACHED_KEYS)(
            lambda pod: sys.intern(scheduler.equivalence_key(pod))
        )
        """A cached function that returns one key for all pods that the scheduler treats alike."""
        self.known_cluster: ClusterView | None = None
        """A view of the cluster that the caller has built already, to save building it again.

        It must come from `ClusterView.of`, with this scheduler's `accounting`.
        """
        self._initial_states: dict[int, InitialState] = {}
        """The initial states that were built so far, by the `id` of their snapshot."""

    def _new_decisions(self) -> Decisions:
        decisions = self.scheduler.new_decision_cache()
        if not self._assumes_room:
            return decisions
        return AssumedRoomDecisions(decisions)

    def with_separate_caches(self) -> Self:
        """Return a copy of the control plane with its own, empty caches of decisions and views."""
        other = copy.copy(self)
        other.__dict__.pop("without_ties", None)  # this cached property uses the old caches
        other.decisions = self._new_decisions()
        other.views = SharedViews(self.scheduler.accounting)
        return other

    def with_denied(self, denied: Iterable[DeniedPods]) -> Self:
        """Return a copy of the control plane whose API server also refuses these pods."""
        other = copy.copy(self)
        other.__dict__.pop("without_ties", None)  # this cached property has the old refusals
        other.refusals = self.refusals.with_denied(denied)
        return other

    @cached_property
    def without_ties(self) -> Self:
        """A faster copy, for simulations that always take the first of equally good nodes."""
        other = copy.copy(self)
        other.decisions = self.decisions.without_ties()
        return other

    def scheduler_for(self, pod: Pod) -> Scheduler:
        return self.others.get(pod.spec.scheduler_name, self.scheduler)

    def initial_state(self, snapshot: Snapshot) -> InitialState:
        """Return the state in which simulations of this snapshot start. It is built only once."""
        if id(snapshot) not in self._initial_states:
            self._initial_states[id(snapshot)] = self._new_initial_state(snapshot)
        return self._initial_states[id(snapshot)]

    def _new_initial_state(self, snapshot: Snapshot) -> InitialState:
        # Later snapshots are variants of the first, such as with a fix, and can reuse most of it.
        if first_state := next(iter(self._initial_states.values()), None):
            return first_state.updated_to(snapshot)
        if self.known_cluster is not None:
            return InitialState.of(self.known_cluster.updated_to(snapshot))
        return InitialState.of(ClusterView.of(snapshot, self.scheduler.accounting))
