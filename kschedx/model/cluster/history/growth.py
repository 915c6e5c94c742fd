"""When a workload last got more replicas, and how many it had before.

A young pod alone shows no growth, because it may replace an evicted one.
"""

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.ownership import is_part_of_workload, pods_of
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.revisions import revisions_of
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.cluster.workload_progress import living
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.events import SCALING
from kschedx.model.snapshot.managed_fields import writes_in
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation

GROWTH: Final = "kschedx.io/growth"
_DESIRED_REPLICAS: Final = "deployment.kubernetes.io/desired-replicas"
_SCALED: Final = lazy_compile(
    r"Scaled (?:up|down) replica set (?P<set>\S+) "
    r"(?=.*\bfrom (?P<before>\d{1,9})\b)(?=.*\bto (?P<after>\d{1,9})\b)"
)
"""The message of a Deployment's event. Releases differ in the order of the two numbers."""
_SAME_STEP_SECONDS: Final = 10
"""Within this time, a controller makes the writes of one step, and creates its pods."""
_BURST_SECONDS: Final = 300
"""Within this time, an autoscaler takes its steps, and a StatefulSet starts its pods in order."""


class Growth(Struct, frozen=True):
    """The last rise in the replicas of one workload."""

    before: int
    """The earlier number of replicas."""
    at: str
    """The time of the rise, or the latest time that it can have had."""
    is_time_certain: bool = True
    is_count_certain: bool = True
    """False if the workload may have had even fewer replicas."""


def growth_of(workload: Workload, snapshot: Snapshot) -> Growth | None:
    """Return the workload's last growth; None unless its objects show one."""
    if not snapshot.has_all_fields(workload):
        return decode_annotation(workload, GROWTH, Growth)
    if not isinstance(workload, Scalable) or workload.metadata.generation == 1:
        return None
    if workload.runs_to_completion or is_part_of_workload(workload):
        return None
    scaling = _Scaling(workload, snapshot)
    return scaling.from_events() or scaling.from_pods()


class _Step(NamedTuple):
    """One event on the replicas of a ReplicaSet."""

    at: str
    replica_set: str
    before: int
    after: int


class _Scaling(Record, dict=True):
    """The traces that scaling leaves in a workload's events, revisions and pods."""

    workload: Scalable
    snapshot: Snapshot

    @cached_property
    def _revisions(self) -> list[Revision]:
        return revisions_of(self.workload, self.snapshot)

    def from_events(self) -> Growth | None:
        """Return the last series of steps upwards. Events last for an hour."""
        steps = list(self._steps())
        own = (step for step in steps if not self._is_of_rollout(step, steps))
        upwards = list(takewhile(lambda step: step.after > step.before, own))
        if not upwards or upwards[0].after != self.workload.replicas:
            return None
        return Growth(min(step.before for step in upwards), upwards[0].at)

    def _steps(self) -> Iterator[_Step]:
        """Yield the steps of the workload's controller, the newest first."""
        for event in events_of(self.snapshot, self.workload, SCALING):
            if event.seen_at and (found := _SCALED.search(event.text)):
                yield _Step(event.seen_at, found["set"], int(found["before"]), int(found["after"]))

    def _is_of_rollout(self, step: _Step, steps: Sequence[_Step]) -> bool:
        """Return whether the step begins a revision, or goes with a step of another one."""
        others = [other.at for other in steps if other.replica_set != step.replica_set]
        if others and not step.before:  # with Recreate, the old pods have stopped in between
            return True
        created = (revision.metadata.creation_timestamp for revision in self._revisions)
        times = (*others, *created, self.workload.metadata.creation_timestamp)
        return any(abs(seconds_between(time, step.at)) <= _SAME_STEP_SECONDS for time in times)

    def from_pods(self) -> Growth | None:
        """Return the growth that the ages of the pods show, together with any other trace."""
        replicas, recorded, at = self.workload.replicas, self._recorded_replicas, self._scaled_at
        pods = living(pods_of(self.snapshot, self.workload))
        created = sorted(pod.metadata.creation_timestamp or "" for pod in pods)
        if not all(created):
            return None
        burst = None if recorded is None else _burst_after(recorded, created)
        gaps = [seconds_between(at, time) for time in created] if at else []
        gained = sum(abs(gap) <= _SAME_STEP_SECONDS for gap in gaps)
        if at and gained:
            least = sum(gap < -_SAME_STEP_SECONDS for gap in gaps)
            most = min(len(pods), replicas) - gained
            if recorded is not None and (burst or least <= recorded <= most):
                return Growth(recorded, at)
            return Growth(most, at, is_count_certain=least == most) if most >= 0 else None
        if recorded is None or scaler_of(ObjectIdentity.of(self.workload), self.snapshot):
            return None  # an autoscaler may have left the recorded number long ago
        latest = at or burst
        return Growth(recorded, latest, is_time_certain=False) if latest else None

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
        snapshot, workload, revisions = self.snapshot, self.workload, self._revisions
        scaler = scaler_of(ObjectIdentity.of(workload), snapshot)
        by_scaler = value_at(scaler and snapshot.original(scaler), "status.lastScaleTime")
        sets: list[Object] = [each for each in revisions[:2] if each.owns_pods]
        written, *of_previous = (self._replicas_written(each) for each in sets or [workload])
        at = max(written, by_scaler if isinstance(by_scaler, str) else "")
        begun = [each.metadata.creation_timestamp for each in (workload, *revisions[:1])]
        # A rollout ends with the last write of the previous ReplicaSet.
        is_after = (
            seconds_between(t, at) > _SAME_STEP_SECONDS for t in (*begun, *of_previous) if t
        )
        return at if at and all(is_after) else None

    def _replicas_written(self, item: Object) -> str:
        writes = writes_in(self.snapshot.original_as_read(item))
        return max((each.time for each in writes if "spec.replicas" in each.fields), default="")


def _burst_after(count: int, created: Sequence[str]) -> str | None:
    """Return when the pods after the first `count` were created, if that was together and later."""
    older, newer = created[:count], created[count:]
    if len(newer) <= 1 or not older:  # a single young pod is most likely a replacement
        return None
    spread = seconds_between(newer[0], newer[-1])
    is_apart = seconds_between(older[-1], newer[0]) > max(spread, _SAME_STEP_SECONDS)
    return newer[-1] if is_apart and spread <= _BURST_SECONDS else None
