"""The rollout of a workload with the update strategy OnDelete.

Its old pods are replaced only when an operator or administrator deletes them.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeGuard

from kschedx.api.meta import Object
from kschedx.api.workloads.workload import Rollable, Workload
from kschedx.cluster.ownership import Owner, template_of
from kschedx.simulate.simulation import Simulation


def waits_for_deletion(item: Object, before: Object | None) -> TypeGuard[Rollable]:
    """Whether a workload has a new template, but replaces its pods only when they are deleted."""
    on_delete = isinstance(item, Rollable) and not item.replaces_pods
    return on_delete and before is not None and template_of(before) != template_of(item)


def change_and_delete(simulation: Simulation, items: Iterable[Workload]) -> None:
    """Apply the changed workloads, and delete the old pods of any OnDelete workload.

    Old pods that are not Ready are deleted immediately. The Ready ones are deleted one at a time.
    """
    world = simulation.world
    written: list[Workload] = []
    not_ready = []
    for item in items:
        owner = Owner.of(item)
        if waits_for_deletion(item, world.store.workloads.get(owner)):
            not_ready += [live for live in world.store.pods_of(owner) if not live.ready]
            written.append(item.one_pod_at_a_time())
        else:
            written.append(item)
    simulation.apply_workloads(written)
    for live in not_ready:
        if (current := world.store.pods.get(live.key)) is not None and current.uid == live.uid:
            world.delete(live.key, why="its revision is old and it is not Ready")
