"""Simulates what happens to Pending or missing pods if nobody acts.

The simulation runs the controllers, the scheduler and any autoscaler until nothing changes. Its
`Outcome` says how many pods of a workload get nodes, so that an answer can tell whether the problem
will fix itself.
"""

from collections.abc import Iterable, Sequence
from functools import cached_property

from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import Owner, owner_of, pods_in_namespace
from kschedx.model.cluster.workloads.pod_counts import (
    REFUSAL_ENDED,
    WorkloadState,
    jobs_of,
    refused_workloads,
    workload_state,
)
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.experiment import (
    Experiment,
    WantedOutcome,
    has_too_many_pod_sizes,
    simulate_waiting,
)
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.world import World
lazy from kschedx.replay.simulate.waiting_forecast import WaitingForecast, forecast_waiting


class WaitingSimulations:
    """Runs and caches these simulations for one cluster, to which no fix has been applied."""

    def __init__(self, control_plane: ControlPlane, cluster: ClusterView) -> None:
        self.control_plane = control_plane
        self.cluster = cluster
        self._outcome_by_owner: dict[Owner | str, Outcome | None] = {}
        self._forecast_by_owner: dict[Owner, WaitingForecast | None] = {}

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

    def outcome_without_work_limit(self, pod: Pod) -> Outcome:
        """Like `outcome_for`, but never give up. Later calls of `outcome_for` reuse the result."""
        outcome = self.experiment(pod).outcome(WantedOutcome.ANY)
        self._outcome_by_owner.setdefault(owner_of(pod.metadata) or pod.key, outcome)
        return outcome

    def forecast_for_pod(self, pod: Pod) -> WaitingForecast | None:
        """Return what becomes of a Pending pod's workload; None if that is not known."""
        return self._forecast(self.experiment(pod).owner)

    def forecast_for_workload(
        self, item: Object, pods: Sequence[Pod], state: WorkloadState
    ) -> WaitingForecast | None:
        """Return what becomes of a workload; None if that is not known, or if nothing moves."""
        snapshot = self.cluster.snapshot
        if any(isinstance(cause, QuotaRefusal) for cause in state.not_created):
            pods = pods_in_namespace(snapshot, item.namespace)  # any of them may free the quota
        if not (has_moving_pod(pods) or _has_refusal_ended(state)):
            return None
        if isinstance(item, PodOwner) and item.runs_on_schedule:
            running_jobs = [job for job in jobs_of(item, snapshot) if not job.has_ended]
            return self._forecast(Owner.of(running_jobs[0])) if len(running_jobs) == 1 else None
        owner = Owner.of(item)
        is_workload = owner in self.control_plane.initial_state(snapshot).store.workloads
        return self._forecast(owner) if is_workload else None

    def _forecast(self, owner: Owner) -> WaitingForecast | None:
        snapshot = self.cluster.snapshot
        if (
            owner in self._forecast_by_owner
            or snapshot.coverage.has_excerpts
            or snapshot.coverage.lacks_pods
        ):
            return self._forecast_by_owner.get(owner)
        self._forecast_by_owner[owner] = None
        before = self.control_plane.initial_state(snapshot)
        workload = before.store.workloads.get(owner)
        server = self.control_plane.server
        state = workload_state(snapshot, workload, server) if workload else None
        experiment = Experiment(
            self.control_plane,
            before,
            snapshot,
            owner,
            other_workloads=self._rivals_for_quota(owner),
            is_unattended=True,
        )
        with Allowance(SearchKind.ROLLOUT_OF_FIX):
            is_retry_due = state is not None and _has_refusal_ended(state)
            self._forecast_by_owner[owner] = forecast_waiting(experiment, is_retry_due=is_retry_due)
        return self._forecast_by_owner[owner]

    def _rivals_for_quota(self, owner: Owner) -> list[Workload]:
        """Return the other workloads of the namespace that take quota as soon as there is some."""
        snapshot = self.cluster.snapshot
        if not snapshot.in_namespace(ResourceQuota, owner.namespace):
            return []
        rivals: list[Workload] = []
        for refused in refused_workloads(snapshot, owner.namespace):
            workloads = [refused] if isinstance(refused, Workload) else jobs_of(refused, snapshot)
            for workload in workloads:
                state = workload_state(snapshot, workload, self.control_plane.server)
                lacks_quota = any(isinstance(cause, QuotaRefusal) for cause in state.not_created)
                if Owner.of(workload) != owner and (lacks_quota or _has_refusal_ended(state)):
                    rivals.append(workload)
        return rivals

    def shared_outcome_for(self, pod: Pod, group: frozenset[str] = frozenset()) -> Outcome | None:
        """Like `of`, but read the outcome from one simulation that all workloads share.

        If `group` has the keys of pods, the outcome is about those instead of the pod's workload.
        """
        if (world := self._shared_simulation) is None:
            return None
        return replace(self.experiment(pod), pending_pod_keys=group).outcome_in(world)

    @cached_property
    def _shared_simulation(self) -> World | None:
        """The final state of the shared simulation; None if it would take too much work."""
        if has_too_many_pod_sizes(self.cluster, self.control_plane.scheduler):
            return None
        return simulate_waiting(self.control_plane, self.cluster.snapshot)


def has_moving_pod(pods: Iterable[Pod]) -> bool:
    """Return whether one of the pods has a node, and is stopping or may be starting."""
    return any(
        pod.spec.node_name and (pod.terminating or not (pod.ready or pod.terminal)) for pod in pods
    )


def _has_refusal_ended(state: WorkloadState) -> bool:
    return any(cause.code == REFUSAL_ENDED for cause in state.not_created)
