"""What OpenKruise's controllers share: lifecycle hooks, and the update of one pod, maybe in place.

A pod that already waits for a hook counts as unavailable, and the outcome is `held` if that stops
the rollout.

Upstream: openkruise/kruise pkg/util/lifecycle, pkg/util/inplaceupdate/inplace_update.go, and
refreshPodState of both controllers (1.9).
Differences: only a pod that waits in the snapshot can go on waiting; later hooks pass at once. A
deletion that waits for its hook is never cancelled. The grace period of an update in place takes no
time.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.model.api.workloads.advanced_statefulset import AdvancedStatefulSet
from kschedx.model.api.workloads.cloneset import CloneSet
from kschedx.model.api.workloads.kruise import (
    HOOKS,
    IN_PLACE,
    IN_PLACE_ONLY,
    PREPARING_DELETE,
    PREPARING_UPDATE,
    STATE_LABEL,
    Lifecycle,
    fits_in_place,
    with_images_of,
)
from kschedx.model.api.workloads.workload import RESTART_ANNOTATION, REVISION_LABEL, Workload
from kschedx.model.cluster.ownership import Owner
from kschedx.model.snapshot.admission.defaults import template_defaults
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate import kubelet
from kschedx.replay.simulate.controllers.facts import OutsideWait
from kschedx.replay.simulate.controllers.revisions import Revisions
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def lifecycle_state(world: World, live: LivePod) -> str:
    """Return the pod's state in the snapshot; empty once it has been replaced or updated."""
    if not world.initial.has(live):
        return ""
    first = world.initial.store.pods[live.key]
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
    waits = inflect(len(names), "waits for its", "wait for their")
    return OutsideWait(
        f"{join_few_names(names)} {waits} {hooks} hook",
        f"the {hooks} hook has passed",
        (
            f"Wait for the controller that handles the {hooks} hook, "
            f"or find out why it does not release {join_few_names(names)}"
        ),
    )


def _hooks_of(world: World, owner: Owner | None) -> frozenset[str]:
    item = world.store.workloads.get(owner) if owner else None
    lifecycle = item.spec.lifecycle if isinstance(item, CloneSet | AdvancedStatefulSet) else None
    return (lifecycle or Lifecycle()).hooks


def _awaited_hook(world: World, live: LivePod) -> str:
    hook = HOOKS.get(lifecycle_state(world, live), "")
    return hook if hook and live.active and hook in _hooks_of(world, live.owner) else ""


def _waiting(world: World, owner: Owner) -> tuple[list[str], str]:
    """Return the names of the pods that wait in the snapshot, and those of their hooks."""
    pods = world.initial.store.pods_of(owner)
    hooks = {live.pod.name: hook for live in pods if (hook := _awaited_hook(world, live))}
    return sorted(hooks), " or ".join(sorted(set(hooks.values())))


_REFUSED: Final = "InPlaceOnly forbids recreating a pod whose revision cannot be updated in place"


def needs_recreation(
    world: World, live: LivePod, policy: str, revisions: Revisions, revision: str
) -> bool:
    """Update this revision's outdated pod in place if possible, or return whether it must go."""
    if policy not in IN_PLACE:
        return True
    old = revisions.templates.get(revision)
    new = revisions.templates[revisions.update]
    if old is None:
        world.not_checked[str(live.owner)] = Unknown.NOT_READ.of("revision", revision)
        return False
    old = template_defaults(old)
    if not fits_in_place(old, new):
        if policy == IN_PLACE_ONLY:
            world.not_checked[str(live.owner)] = _REFUSED
        return policy != IN_PLACE_ONLY
    if blocked_state(world, live) == PREPARING_UPDATE:
        return False
    pod = live.pod
    kept = {key: value for key, value in pod.labels.items() if key not in old.metadata.labels}
    labels = {**kept, **new.metadata.labels, REVISION_LABEL: revisions.update}
    spec = with_images_of(pod.spec, new.spec)
    # A restart stands for any new image. New labels and annotations alone restart no container.
    restarts = old.spec != new.spec or RESTART_ANNOTATION in new.metadata.annotations
    pod = replace(pod, metadata=replace(pod.metadata, labels=labels), spec=spec)
    live = world.update_in_place(live, pod, restarts=restarts)
    if restarts and live.node and not live.stuck:
        kubelet.start(world, live)
    return False


def assumptions_of(world: World, item: Workload) -> Iterator[str]:
    """Yield what is assumed about OpenKruise's settings, if they matter to the change."""
    if _hooks_of(world, owner := Owner.of(item)) and not world.keeps_waiting:
        names, hooks = _waiting(world, owner)
        waits = inflect(len(names), "is waiting", "are waiting")
        also = f", although {join_few_names(names)} {waits} for {hooks}" if names else ""
        yield f"its lifecycle hooks pass at once{also}"
    before = world.initial.store.workloads.get(owner, item)
    old, new = ([c.resources for c in each.template.spec.containers] for each in (before, item))
    if item.pod_update_policy in IN_PLACE and old != new:
        yield "OpenKruise recreates pods for new resources (InPlaceWorkloadVerticalScaling is off)"
