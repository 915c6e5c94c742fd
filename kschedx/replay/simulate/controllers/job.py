"""Simulates the Job controller, which replaces lost pods until too many have failed.

It helps to answer whether a drain or another change makes a running Job fail. For example, the
eviction of its pod ends a Job with `backoffLimit: 0`. The controller then puts the reason into its
field `failure_reason`. If the outcome depends on something unknown, it reports the Job as not
checked.

Upstream: pkg/controller/job/job_controller.go syncJob, manageJob; pod_failure_policy.go (v1.35.4).
Differences: no pod completes, and a lost one is replaced without a delay. Failures are not counted
for each index. Only a deadline that the change sets is applied.
"""

from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import Job
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, age_of, calendar_at_latest_time
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.controllers.replicaset import ReplicaController
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.world import World

_EXIT_CODE_SIGTERM: Final = 143
"""The exit code of a container that stops on SIGTERM, as the simulation assumes."""
_EXIT_CODE_SIGKILL: Final = 137
"""The exit code of a container that is killed at the end of its grace period."""
_NO_LIMIT: Final = 2**31 - 1
"""The default backoffLimit of a Job with backoffLimitPerIndex."""


class JobController(ReplicaController[Job]):
    """Starts the pods of a new Job. A running Job keeps as many as it had."""

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        self._active = {live.key: live.uid for live in world.initial.store.active_pods_of(owner)}
        """The uid of each pod that was active after the last sync, by key."""
        self._unseen_keys = world.store.pods.subscribe(owner)
        """The keys of the pods that may differ from `_active`."""
        self._unseen_keys.update(dict.fromkeys(self._active))
        if owner in world.new_workloads:
            # If the Job replaces one of the same name, that Job's lost pods are not its failures.
            self._follow_pods()
        self._failed_pods = self.item.status.failed
        self._simply_deleted: set[tuple[str, str]] = set()
        """The key and uid of each pod that a command has deleted in the first `_events_seen`."""
        self._events_seen = 0

    def desired_pods(self) -> int:
        if self.item.has_ended:
            return 0
        if self.owner in self.world.new_workloads:
            return self.item.replicas
        if self.world.store.top_owner(self.owner) in self.world.resting.woken:
            return self.item.desired_pods  # only a quota has kept it from having these
        return self.world.initial.count_active_pods(self.owner)

    def sync(self) -> None:
        for lost_pod in self._follow_pods():
            self._count_failure(lost_pod)
        self._apply_deadline()
        wanted = 0 if self.failure_reason else self.desired_pods()
        active = len(self._active)
        if self.item.spec.waits_for_stopping_pods and wanted > active:
            # With podReplacementPolicy Failed, a pod is replaced only when it has fully stopped.
            stopping = self.world.store.tally_of(self.owner).stopping
            wanted = max(wanted - stopping, active)
        self.scale_to(wanted)
        self._follow_pods()  # the pods that the Job has deleted itself are not lost

    def _follow_pods(self) -> list[tuple[str, str]]:
        """Bring `_active` up to date, and return the key and uid of each pod that has left it."""
        lost_pods = []
        for key in self._unseen_keys:
            old_uid = self._active.pop(key, None)
            live = self.world.store.pods.get(key)
            if live is not None and live.active and live.owner == self.owner:
                self._active[key] = live.uid
            if old_uid is not None and self._active.get(key) != old_uid:
                lost_pods.append((key, old_uid))
        self._unseen_keys.clear()
        return lost_pods

    def _apply_deadline(self) -> None:
        """Fail the Job if the change sets an activeDeadlineSeconds that is over, or almost over."""
        original = self.world.initial.store.workloads.get(self.owner)
        remaining = seconds_to_new_deadline(original, self.item, self.world.initial.snapshot)
        if remaining is not None and remaining <= CONTROLLER_SECONDS:
            deadline = self.item.spec.active_deadline_seconds
            self.failure_reason = f"it exceeds its new activeDeadlineSeconds of {deadline}"

    def _count_failure(self, lost_pod: tuple[str, str]) -> None:
        """Apply the Job's failure rules to the loss of the pod with this key and uid."""
        spec = self.item.spec
        # An evicted or preempted pod gets the condition DisruptionTarget, which a podFailurePolicy
        # can match. A pod that is simply deleted does not.
        is_disrupted = not self._was_simply_deleted(lost_pod)
        action = spec.action_for(_EXIT_CODE_SIGTERM, is_disrupted=is_disrupted)
        action_if_killed = spec.action_for(_EXIT_CODE_SIGKILL, is_disrupted=is_disrupted)
        if action != "Ignore":
            self._failed_pods += 1

        if action in ("FailJob", "FailIndex"):
            self.failure_reason = "its podFailurePolicy fails the Job when a pod is disrupted"
        elif action == "Count" and spec.backoff_limit_per_index == 0:
            self.failure_reason = "the lost pod exceeds its backoffLimitPerIndex of 0"
        elif action == "Count" and self._failed_pods > spec.backoff_limit:
            self.failure_reason = f"the lost pod exceeds its backoffLimit of {spec.backoff_limit}"
        elif action_if_killed.startswith("Fail") or (action == "Count" and self._may_be_at_limit):
            self.world.not_checked[str(self.owner)] = "the lost pod may fail the Job"

    def _was_simply_deleted(self, lost_pod: tuple[str, str]) -> bool:
        """Return whether the pod with this key and uid was deleted without an eviction."""
        events = self.world.events
        for event in events[self._events_seen :]:
            if event.disruption is Disruption.DELETED:
                self._simply_deleted.add((event.pod.key, event.pod.uid))
        self._events_seen = len(events)
        return lost_pod in self._simply_deleted

    @property
    def _may_be_at_limit(self) -> bool:
        """Whether the failures so far may exceed a limit that cannot be checked exactly."""
        spec = self.item.spec
        if spec.backoff_limit_per_index is not None:
            # The failures of each index are not known, and one index may have had them all.
            return self._failed_pods > spec.backoff_limit_per_index
        # An older snapshot file may lack the conditions of the rules, or backoffLimitPerIndex.
        lacks_conditions = any(
            not (rule.on_exit_codes or rule.on_pod_conditions) for rule in spec.failure_rules
        )
        may_have_limit_per_index = spec.backoff_limit == _NO_LIMIT and spec.completions is not None
        return lacks_conditions or may_have_limit_per_index


def seconds_to_new_deadline(
    old: Object | None, new: Object | None, cluster: Snapshot
) -> int | None:
    """Return the seconds until a running Job's deadline, if a change brings it forward.

    `old` and `new` are the object before and after the change. The result is negative if the new
    deadline has passed, and None if the change sets no earlier deadline for a running Job.
    """
    if not (isinstance(old, Job) and isinstance(new, Job) and old.status.active):
        return None
    old_deadline = old.spec.active_deadline_seconds
    new_deadline = new.spec.active_deadline_seconds
    if new_deadline is None or (old_deadline is not None and old_deadline <= new_deadline):
        return None
    return new_deadline - (age_of(old.status.start_time, calendar_at_latest_time(cluster)) or 0)
