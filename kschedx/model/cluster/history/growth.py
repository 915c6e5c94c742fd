"""When a workload last got more replicas, and how many it had before.

A young pod alone shows no growth, because it may replace an evicted one. Neither does a write
alone, because any annotation renews its time.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.history.scaling_events import (
    SAME_STEP_SECONDS,
    ScalingStep,
    unbroken_series,
)
from kschedx.model.cluster.ownership import is_part_of_workload, pods_of
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.revisions import revisions_of
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.cluster.workload_progress import active_pods
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.managed_fields import writes_in
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation

GROWTH: Final = "kschedx.io/growth"
_DESIRED_REPLICAS: Final = "deployment.kubernetes.io/desired-replicas"
_CLOCK_SECONDS: Final = 1
"""A pod may seem this much older than the write that has caused it."""
_BURST_SECONDS: Final = 300
"""Within this time, an autoscaler takes its steps, and a StatefulSet starts its pods in order."""


class ReplicaGrowth(Struct, frozen=True):
    """The last rise in the replicas of one workload."""

    before: int
    """The earlier number of replicas."""
    at: str
    """The time of the rise, or the latest time that it can have had."""
    is_time_certain: bool = True
    is_count_certain: bool = True
    """False if the workload may have had even fewer replicas."""


class ScalingHistory(Record, dict=True):
    """The traces that scaling leaves in a workload's events, revisions and pods."""

    workload: Workload
    snapshot: Snapshot

    def growth(self, since: str = "") -> ReplicaGrowth | None:
        """Return the workload's last growth after a time; None unless its objects show one."""
        if not self._may_have_grown:
            return None
        growth = self._from_events(since) or self.without_events
        if growth is None or growth.at <= since:
            return None
        older = sum("" < time <= since for time in self._creation_times)
        if older > growth.before:  # these were not gained, whatever the other traces say
            growth = replace(growth, before=older, is_count_certain=False)
        return growth if growth.before < self.workload.replicas else None

    @property
    def _may_have_grown(self) -> bool:
        item = self.workload
        is_scaled = isinstance(item, Scalable) and item.metadata.generation != 1
        return is_scaled and not (item.runs_to_completion or is_part_of_workload(item))

    @cached_property
    def _revisions(self) -> list[Revision]:
        return revisions_of(self.workload, self.snapshot)

    @cached_property
    def _series(self) -> list[ScalingStep]:
        return list(unbroken_series(self.workload, self.snapshot))

    @cached_property
    def _creation_times(self) -> list[str]:
        """The times at which its pods were created, in order."""
        pods = active_pods(pods_of(self.snapshot, self.workload))
        return sorted(pod.metadata.creation_timestamp or "" for pod in pods)

    def _from_events(self, since: str) -> ReplicaGrowth | None:
        """Return the rise from the lowest number since a time. What was taken back is no part."""
        steps = [s for s in self._series if s.at > since and s.before < self.workload.replicas]
        return ReplicaGrowth(min(step.before for step in steps), steps[0].at) if steps else None

    @cached_property
    def without_events(self) -> ReplicaGrowth | None:
        """The growth that the ages of the pods show, together with any other trace."""
        if not self._may_have_grown:
            return None
        if not self.snapshot.has_all_fields(self.workload):
            return decode_annotation(self.workload, GROWTH, ReplicaGrowth)
        recorded = self._recorded_replicas
        created = self._creation_times
        if not all(created):
            return None
        burst = None if recorded is None else _burst_after(recorded, created)
        written = None if self._series else self._scaled_at  # else the events explain that write
        if written and (counts := self._counts_before(written)):
            if recorded is not None and (burst or recorded in counts):
                return ReplicaGrowth(recorded, written)
            return ReplicaGrowth(counts[-1], written, is_count_certain=len(counts) == 1)
        if recorded is None or burst is None:
            return None
        if scaler_of(ObjectIdentity.of(self.workload), self.snapshot):
            return None  # an autoscaler may have left the recorded number long ago
        return ReplicaGrowth(recorded, min(burst, written or burst), is_time_certain=False)

    def _counts_before(self, written: str) -> range:
        """Return how many replicas it may have had before a write; none if no pod came of it."""
        gaps = [seconds_between(written, time) for time in self._creation_times]
        if not any(-_CLOCK_SECONDS <= gap <= SAME_STEP_SECONDS for gap in gaps):
            return range(0)
        gained = sum(abs(gap) <= SAME_STEP_SECONDS for gap in gaps)
        least = sum(gap < -SAME_STEP_SECONDS for gap in gaps)
        return range(least, min(len(gaps), self.workload.replicas) - gained + 1)

    @property
    def _recorded_replicas(self) -> int | None:
        """A lower number of replicas that the previous ReplicaSet or the last manifest has kept."""
        notes = (revision.metadata.annotations for revision in self._revisions[1:2])
        counts = [parse_integer(each.get(_DESIRED_REPLICAS, "")) for each in notes]
        applied = decode_annotation(self.workload, LAST_APPLIED, dict)
        counts.append(value_at(applied, "spec.replicas"))
        known = next((count for count in counts if type(count) is int), None)
        return known if known is not None and 0 <= known < self.workload.replicas else None

    @property
    def _scaled_at(self) -> str | None:
        """The time of the last write of the replicas, unless that belongs to a rollout."""
        snapshot = self.snapshot
        workload = self.workload
        revisions = self._revisions
        scaler = scaler_of(ObjectIdentity.of(workload), snapshot)
        by_scaler = value_at(scaler and snapshot.original(scaler), "status.lastScaleTime")
        sets: list[Object] = [each for each in revisions[:2] if each.owns_pods]
        written, *of_previous = (self._replicas_written(each) for each in sets or [workload])
        at = max(written, by_scaler if isinstance(by_scaler, str) else "")
        begun = [each.metadata.creation_timestamp for each in (workload, *revisions[:1])]
        # A rollout ends with the last write of the previous ReplicaSet.
        is_after = (seconds_between(t, at) > SAME_STEP_SECONDS for t in (*begun, *of_previous) if t)
        return at if at and all(is_after) else None

    def _replicas_written(self, item: Object) -> str:
        writes = writes_in(self.snapshot.original_as_read(item))
        return max((each.time for each in writes if "spec.replicas" in each.fields), default="")


def _burst_after(count: int, created: Sequence[str]) -> str | None:
    """Return when the pods after the first `count` were created, if that was together and later."""
    older = created[:count]
    newer = created[count:]
    if len(newer) <= 1 or not older:  # a single young pod is most likely a replacement
        return None
    spread = seconds_between(newer[0], newer[-1])
    is_apart = seconds_between(older[-1], newer[0]) > max(spread, SAME_STEP_SECONDS)
    return newer[-1] if is_apart and spread <= _BURST_SECONDS else None
