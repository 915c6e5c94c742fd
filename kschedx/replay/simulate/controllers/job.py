"""The Job controller, which replaces lost pods until too many have failed.

Upstream: pkg/controller/job/job_controller.go syncJob, manageJob; pod_failure_policy.go (v1.35.4).
Differences: no pod completes, and a lost one is replaced without a delay. Failures are not counted
for each index. Only a deadline that the change sets is applied.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import Job
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, age_of, latest_time
from kschedx.model.cluster.ownership import Owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.controllers.replicaset import ReplicaController
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_EXIT_CODES: Final = (143, 137)
"""Those of a container that SIGTERM stops, and of one that is killed."""
_NO_LIMIT: Final = 2**31 - 1
"""The default backoffLimit of a Job with backoffLimitPerIndex."""


class JobController(ReplicaController[Job]):
    """Starts the pods of a new Job. A running Job keeps as many as it had."""

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        self._active = _identities(world.initial.store.active_pods_of(owner))
        if owner in world.new_workloads:
            self._active &= _identities(world.store.active_pods_of(owner))
        self._failed_pods = self.item.status.failed

    def desired_pods(self) -> int:
        if self.owner in self.world.new_workloads:
            return self.item.replicas
        return self.world.initial.count_active(self.owner)

    def sync(self) -> None:
        store = self.world.store
        active = _identities(store.active_pods_of(self.owner))
        for pod in self._active - active:
            self._count_failure(pod)
        self._apply_deadline()
        wanted = 0 if self.failure else self.desired_pods()
        if self.item.spec.waits_for_stopping_pods and wanted > len(active):
            stopping = sum(p.terminating and not p.terminal for p in store.pods_of(self.owner))
            wanted = max(wanted - stopping, len(active))
        self.scale_to(wanted)
        self._active = _identities(store.active_pods_of(self.owner))

    def _apply_deadline(self) -> None:
        first = self.world.initial.store.workloads.get(self.owner)
        left = seconds_left(first, self.item, self.world.initial.snapshot)
        if left is not None and left <= CONTROLLER_SECONDS:
            deadline = self.item.spec.active_deadline_seconds
            self.failure = f"it exceeds its new activeDeadlineSeconds of {deadline}"

    def _count_failure(self, pod: tuple[str, str]) -> None:
        spec = self.item.spec
        per_index = self.item.spec.backoff_limit_per_index
        deleted = (e.pod for e in self.world.events if e.disruption is Disruption.DELETED)
        is_disrupted = pod not in _identities(deleted)
        action, if_killed = (spec.action_for(c, is_disrupted=is_disrupted) for c in _EXIT_CODES)
        self._failed_pods += action != "Ignore"
        if action in ("FailJob", "FailIndex"):
            self.failure = "its podFailurePolicy fails the Job when a pod is disrupted"
        elif action == "Count" and per_index == 0:
            self.failure = "the lost pod exceeds its backoffLimitPerIndex of 0"
        elif action == "Count" and self._failed_pods > spec.backoff_limit:
            self.failure = f"the lost pod exceeds its backoffLimit of {spec.backoff_limit}"
        elif if_killed.startswith("Fail") or (action == "Count" and self._may_be_at_limit):
            self.world.not_checked[str(self.owner)] = "the lost pod may fail the Job"

    @property
    def _may_be_at_limit(self) -> bool:
        """Whether one index may have had all failures, or an older snapshot lacks the limits."""
        spec = self.item.spec
        if (per_index := spec.backoff_limit_per_index) is not None:
            return self._failed_pods > per_index
        is_cut = any(not (r.on_exit_codes or r.on_pod_conditions) for r in spec.failure_rules)
        return is_cut or (spec.backoff_limit == _NO_LIMIT and spec.completions is not None)


def seconds_left(old: Object | None, new: Object | None, cluster: Snapshot) -> int | None:
    """Return the time until a running Job's deadline, if a change makes that earlier."""
    if not (isinstance(old, Job) and isinstance(new, Job) and old.status.active):
        return None
    was = old.spec.active_deadline_seconds
    now = new.spec.active_deadline_seconds
    if now is None or (was is not None and was <= now):
        return None
    return now - (age_of(old.status.start_time, latest_time(cluster)) or 0)


def _identities(pods: Iterable[LivePod]) -> set[tuple[str, str]]:
    return {(live.key, live.uid) for live in pods}
