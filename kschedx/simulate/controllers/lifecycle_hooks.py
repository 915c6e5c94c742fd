"""OpenKruise's lifecycle hooks, with which another controller makes a pod wait.

Upstream: openkruise/kruise pkg/util/lifecycle, and refreshPodState of both controllers (1.9).
Differences: only a pod that waits in the snapshot can go on waiting; later hooks pass at once. A
deletion that waits for its hook is never cancelled.
"""

from __future__ import annotations

from collections.abc import Iterator

from kschedx.api.words import agree, few_names
from kschedx.api.workloads.advanced_statefulset import AdvancedStatefulSet
from kschedx.api.workloads.cloneset import CloneSet
from kschedx.api.workloads.lifecycle import (
    HOOKS,
    PREPARING_DELETE,
    PREPARING_UPDATE,
    STATE_LABEL,
    Lifecycle,
)
from kschedx.api.workloads.workload import REVISION_LABEL
from kschedx.cluster.ownership import Owner
from kschedx.simulate.controllers.facts import OutsideWait
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World


def lifecycle_state(world: World, live: LivePod) -> str:
    """Return the pod's state in the snapshot; empty once it has been replaced or updated."""
    first = world.initial.store.pods.get(live.key)
    if first is None or first.uid != live.uid:
        return ""
    same = first.pod.labels.get(REVISION_LABEL) == live.pod.labels.get(REVISION_LABEL)
    state = first.pod.labels.get(STATE_LABEL, "") if same else ""
    # The hooks after a start have not had their turn before the pod is Ready.
    return state if first.ready or state in (PREPARING_DELETE, PREPARING_UPDATE) else ""


def blocked_state(world: World, live: LivePod) -> str:
    """Return the state in which a hook keeps the pod in this simulation; empty if none does."""
    if world.keeps_waiting and _awaited_hook(world, live):
        return lifecycle_state(world, live)
    return ""


def hook_wait(world: World, owner: Owner) -> OutsideWait | None:
    """Return the wait of the workload's pods for a hook in the snapshot; None if no pod waits."""
    names, hooks = _waiting(world, owner)
    if not names:
        return None
    waits = agree(len(names), "waits for its", "wait for their")
    return OutsideWait(
        f"{few_names(names)} {waits} {hooks} hook",
        f"the {hooks} hook has passed",
        f"Wait for the controller that handles the {hooks} hook, or find out why it does not release {few_names(names)}.",
    )


def hook_assumptions(world: World, owner: Owner) -> Iterator[str]:
    """Yield what is assumed about the workload's hooks, if it has any."""
    if _hooks_of(world, owner) and not world.keeps_waiting:
        names, hooks = _waiting(world, owner)
        waits = agree(len(names), "is waiting", "are waiting")
        also = f", although {few_names(names)} {waits} for {hooks}" if names else ""
        yield f"its lifecycle hooks pass at once{also}"


def _hooks_of(world: World, owner: Owner | None) -> frozenset[str]:
    item = world.store.workloads.get(owner) if owner else None
    own = item.spec.lifecycle if isinstance(item, CloneSet | AdvancedStatefulSet) else None
    return (own or Lifecycle()).hooks


def _awaited_hook(world: World, live: LivePod) -> str:
    hook = HOOKS.get(lifecycle_state(world, live), "")
    return hook if hook and live.active and hook in _hooks_of(world, live.owner) else ""


def _waiting(world: World, owner: Owner) -> tuple[list[str], str]:
    """Return the names of the pods that wait in the snapshot, and those of their hooks."""
    pods = world.initial.store.pods_of(owner)
    hooks = {live.pod.name: hook for live in pods if (hook := _awaited_hook(world, live))}
    return sorted(hooks), " or ".join(sorted(set(hooks.values())))
