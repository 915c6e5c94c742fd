"""Reads from a Deployment's events the steps by which it has scaled its ReplicaSets.

A step is one event such as "Scaled up replica set web-5d8f from 3 to 10". The steps show when the
Deployment got more replicas, but only for the hour that the API server keeps events by default.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.saved_facts import ScalingStep
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.workloads.revisions import revisions_of
from kschedx.model.snapshot.events import SCALING
from kschedx.model.snapshot.snapshot import Snapshot

SAME_STEP_SECONDS: Final = 10
"""Within this time, a controller makes the writes of one step, and creates its pods."""
_SCALED_MESSAGE: Final = lazy_compile(
    r"Scaled (?:up|down) replica set (?P<set>\S+) "
    r"(?=.*\bfrom (?P<before>\d{1,9})\b)(?=.*\bto (?P<after>\d{1,9})\b)"
)
"""The message of the event. Releases differ in the order of the two numbers."""


def scaling_steps(workload: Workload, snapshot: Snapshot) -> Iterator[ScalingStep]:
    """Yield all known scaling steps of a workload, the newest first."""
    if stored := workload.metadata.facts.scaling_steps:
        yield from stored
        return
    for event in events_of(snapshot, workload, SCALING):
        if event.seen_at and (match := _SCALED_MESSAGE.search(event.text)):
            existing_names = (revision.name for revision in revisions_of(workload, snapshot))
            name = match["set"] if match["set"] in existing_names else ""
            yield ScalingStep(event.seen_at, name, int(match["before"]), int(match["after"]))


def steps_to_current_replicas(workload: Workload, snapshot: Snapshot) -> Iterator[ScalingStep]:
    """Yield the steps that have led to the workload's present replicas, the newest first.

    The steps of rollouts are left out. Each step ends at the count at which the next newer one
    begins. The event recorder overwrites events if there are many, so the series stops at a gap.
    """
    steps = list(scaling_steps(workload, snapshot))
    owners = workload, *revisions_of(workload, snapshot)
    creation_times = [owner.metadata.creation_timestamp for owner in owners]
    remaining = [step for step in steps if not _belongs_to_rollout(step, steps, creation_times)]
    replicas = workload.replicas
    while remaining:
        # Steps of the same second come in any order.
        newest = (step for step in remaining if step.at == remaining[0].at)
        last_step = next((step for step in newest if step.after == replicas), None)
        if last_step is None:
            return
        yield last_step
        remaining.remove(last_step)
        replicas = last_step.before


def _belongs_to_rollout(
    step: ScalingStep, steps: Sequence[ScalingStep], creation_times: Sequence[str | None]
) -> bool:
    """Return whether a step belongs to a rollout, and so is no change of the workload's size.

    Such a step happens together with a step of another ReplicaSet, or with one of the
    `creation_times` of the workload and its revisions.
    """
    other_sets_times = [other.at for other in steps if other.replica_set != step.replica_set]
    # With the strategy Recreate, the new ReplicaSet starts from 0 only after the old pods have
    # stopped, which may take long.
    if other_sets_times and not step.before:
        return True
    gaps = (abs(seconds_between(time, step.at)) for time in (*other_sets_times, *creation_times))
    return any(gap <= SAME_STEP_SECONDS for gap in gaps)
