"""Works out when a workload last got more replicas, and how many it had before.

A recent growth, such as from 3 to 10 replicas, may be why pods are Pending. The Deployment's
scaling events are the best evidence, but they expire after an hour. Without them, the ages of the
pods must agree with a second trace: an earlier replica count that an annotation has kept, or the
time of a write of `spec.replicas` in managedFields.

One trace is not enough. A young pod may just replace an evicted one, and the time in managedFields
is renewed by any write of the same field manager, even that of an annotation.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.saved_facts import ReplicaGrowth, ScalingStep
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.history.scaling_events import (
    SAME_STEP_SECONDS,
    steps_to_current_replicas,
)
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import is_part_of_workload, pods_of
from kschedx.model.cluster.workloads.revisions import revisions_of
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.cluster.workloads.workload_progress import active_pods
from kschedx.model.snapshot.admission.field_owners import last_applied_manifest
from kschedx.model.snapshot.managed_fields import writes_in
from kschedx.model.snapshot.snapshot import Snapshot

_DESIRED_REPLICAS: Final = "deployment.kubernetes.io/desired-replicas"
"""The annotation in which a ReplicaSet keeps the replicas of its Deployment."""
_CLOCK_SKEW_SECONDS: Final = 1
"""By how much a pod may seem older than the write that has caused it."""
_BURST_SECONDS: Final = 300
"""Within this time, an autoscaler takes its steps, and a StatefulSet starts its pods in order."""


class ScalingHistory(Record, dict=True):
    """The traces that scaling leaves in a workload's events, revisions and pods."""

    workload: Workload
    snapshot: Snapshot

    def last_growth(self, since: str = "") -> ReplicaGrowth | None:
        """Return the workload's last growth after the timestamp `since`; None if none is shown.

        Timestamps are compared as text, so the default "" is earlier than any time.
        """
        if not self._may_have_grown:
            return None
        growth = self._growth_from_events(since) or self.growth_without_events
        if growth is None or growth.at <= since:
            return None
        # Pods that already existed at `since` were not gained, whatever the other traces say.
        older_pods = sum("" < time <= since for time in self._creation_times)
        if older_pods > growth.before:
            growth = replace(growth, before=older_pods, is_count_certain=False)
        return growth if growth.before < self.workload.replicas else None

    @property
    def _may_have_grown(self) -> bool:
        workload = self.workload
        # Generation 1 means that the spec has not changed since the workload was created.
        may_be_scaled = isinstance(workload, Scalable) and workload.metadata.generation != 1
        return may_be_scaled and not (workload.runs_to_completion or is_part_of_workload(workload))

    @cached_property
    def _revisions(self) -> list[Revision]:
        """The workload's ReplicaSets or ControllerRevisions, the newest first."""
        return revisions_of(self.workload, self.snapshot)

    @cached_property
    def _scaling_steps(self) -> list[ScalingStep]:
        """The scaling events that have led to the present replicas, the newest first."""
        return list(steps_to_current_replicas(self.workload, self.snapshot))

    @cached_property
    def _creation_times(self) -> list[str]:
        """The creation times of the workload's active pods, the oldest first; "" if unknown."""
        pods = active_pods(pods_of(self.snapshot, self.workload))
        return sorted(pod.metadata.creation_timestamp or "" for pod in pods)

    def _growth_from_events(self, since: str) -> ReplicaGrowth | None:
        """Return the rise from the lowest replica count that the events after `since` show.

        Only steps that began below the present count matter: any others were taken back.
        """
        replicas = self.workload.replicas
        steps = [step for step in self._scaling_steps if step.at > since and step.before < replicas]
        if not steps:
            return None
        return ReplicaGrowth(min(step.before for step in steps), steps[0].at)

    @cached_property
    def growth_without_events(self) -> ReplicaGrowth | None:
        """The growth on which the ages of the pods and a second trace agree; else None."""
        if not self._may_have_grown:
            return None
        if not self.snapshot.has_all_fields(self.workload):
            # A saved snapshot lacks the traces, and has only the result.
            return self.workload.metadata.facts.growth
        recorded = self._recorded_replicas
        creation_times = self._creation_times
        if not all(creation_times):
            return None
        burst_at = None if recorded is None else _end_of_burst(recorded, creation_times)
        # If there are scaling events, they already explain the last write of the replicas.
        written_at = None if self._scaling_steps else self._scaled_at

        # Pods were created right after a write of the replicas, so that write is the growth. The
        # recorded count is taken if the ages of the pods support it, and else the highest possible.
        if written_at and (counts := self._possible_counts_before(written_at)):
            if recorded is not None and (burst_at or recorded in counts):
                return ReplicaGrowth(recorded, written_at)
            return ReplicaGrowth(counts[-1], written_at, is_count_certain=len(counts) == 1)

        # No write dates the growth. Only a burst of pods beyond the recorded count can show it.
        if recorded is None or burst_at is None:
            return None
        if scaler_of(ObjectIdentity.of(self.workload), self.snapshot):
            return None  # an autoscaler may have left the recorded number long ago
        latest_time = min(burst_at, written_at or burst_at)
        return ReplicaGrowth(recorded, latest_time, is_time_certain=False)

    def _possible_counts_before(self, written_at: str) -> range:
        """Return the replica counts that the workload may have had before a write of its replicas.

        The range is empty if no pod was created right after the write.
        """
        delays = [seconds_between(written_at, time) for time in self._creation_times]
        if not any(-_CLOCK_SKEW_SECONDS <= delay <= SAME_STEP_SECONDS for delay in delays):
            return range(0)
        gained_pods = sum(abs(delay) <= SAME_STEP_SECONDS for delay in delays)
        older_pods = sum(delay < -SAME_STEP_SECONDS for delay in delays)
        # A pod that was created later may replace an older pod, or may belong to the growth.
        highest = min(len(delays), self.workload.replicas) - gained_pods
        return range(older_pods, highest + 1)

    @property
    def _recorded_replicas(self) -> int | None:
        """An earlier replica count that an annotation has kept; None unless it is lower than now.

        It comes from the previous ReplicaSet, or else from the last `kubectl apply`.
        """
        counts = []
        if len(self._revisions) > 1:
            annotations = self._revisions[1].metadata.annotations
            counts.append(parse_integer(annotations.get(_DESIRED_REPLICAS, "")))
        manifest = last_applied_manifest(self.workload)
        counts.append(value_at(manifest, "spec.replicas"))
        recorded = next((count for count in counts if type(count) is int), None)
        return recorded if recorded is not None and 0 <= recorded < self.workload.replicas else None

    @property
    def _scaled_at(self) -> str | None:
        """The time of the last write of the replicas; None if unknown or part of a rollout."""
        snapshot = self.snapshot
        workload = self.workload
        revisions = self._revisions
        scaler = scaler_of(ObjectIdentity.of(workload), snapshot)
        autoscaled_at = value_at(
            scaler and snapshot.original_document(scaler), "status.lastScaleTime"
        )
        replica_sets: list[Object] = [revision for revision in revisions[:2] if revision.owns_pods]
        write_times = [self._last_write_of_replicas(item) for item in replica_sets or [workload]]
        scaled_at = max(write_times[0], autoscaled_at if isinstance(autoscaled_at, str) else "")
        if not scaled_at:
            return None

        # A rollout writes replicas too. It begins when the workload or its newest revision is
        # created, and ends with the last write of the previous ReplicaSet.
        rollout_times = [item.metadata.creation_timestamp for item in (workload, *revisions[:1])]
        rollout_times += write_times[1:]
        delays = (seconds_between(time, scaled_at) for time in rollout_times if time)
        return scaled_at if all(delay > SAME_STEP_SECONDS for delay in delays) else None

    def _last_write_of_replicas(self, item: Object) -> str:
        """Return the latest time in managedFields of a manager of `spec.replicas`; else ""."""
        writes = writes_in(self.snapshot.original_as_read(item))
        return max((write.time for write in writes if "spec.replicas" in write.fields), default="")


def _end_of_burst(old_count: int, creation_times: Sequence[str]) -> str | None:
    """Return when the newest pod was created, if the pods beyond `old_count` came in one burst.

    Return None unless they were created close together, and clearly after the `old_count` oldest
    pods. `creation_times` is sorted, the oldest first.
    """
    older = creation_times[:old_count]
    newer = creation_times[old_count:]
    if len(newer) <= 1 or not older:  # a single young pod is most likely a replacement
        return None
    duration = seconds_between(newer[0], newer[-1])
    is_clearly_later = seconds_between(older[-1], newer[0]) > max(duration, SAME_STEP_SECONDS)
    return newer[-1] if is_clearly_later and duration <= _BURST_SECONDS else None
