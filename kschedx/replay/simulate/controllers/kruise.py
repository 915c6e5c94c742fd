"""Simulates what OpenKruise's controllers share: lifecycle hooks, and updates in place.

A lifecycle hook makes a pod wait for some other controller before it becomes available, is updated
or is deleted. A label of the pod shows its lifecycle state, such as PreparingDelete. That other
controller is not simulated, so hooks pass at once by default. With `World.outside_waits_never_end`,
a pod that already waits in the snapshot (the cluster as it was read) goes on waiting and counts as
unavailable. The rollout is "held" if that stops it.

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
    HOOK_BY_STATE,
    IN_PLACE,
    IN_PLACE_ONLY,
    PREPARING_DELETE,
    PREPARING_UPDATE,
    STATE_LABEL,
    Lifecycle,
    can_update_in_place,
    with_images_of,
)
from kschedx.model.api.workloads.workload import REVISION_LABEL, Workload
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.admission.defaults import template_defaults
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate import kubelet
from kschedx.replay.simulate.controllers.facts import OutsideWait
from kschedx.replay.simulate.controllers.revisions import Revisions
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_RECREATION_FORBIDDEN: Final = (
    "InPlaceOnly forbids recreating a pod whose revision cannot be updated in place"
)


def lifecycle_state(world: World, live: LivePod) -> str:
    """Return the pod's lifecycle state in the snapshot; empty for a new or an updated pod."""
    if not world.initial.has_pod(live):
        return ""
    original = world.initial.store.pods[live.key]
    if original.pod.labels.get(REVISION_LABEL) != live.pod.labels.get(REVISION_LABEL):
        return ""  # the simulation has updated the pod in place
    state = original.pod.labels.get(STATE_LABEL, "")
    # The other states follow a start. A pod in one of them that is not Ready yet waits for its
    # containers, and not for a hook.
    if original.ready or state in (PREPARING_DELETE, PREPARING_UPDATE):
        return state
    return ""


def blocking_hook_state(world: World, live: LivePod) -> str:
    """Return the lifecycle state in which a hook keeps the pod; empty if no hook blocks it."""
    if world.outside_waits_never_end and _awaited_hook(world, live):
        return lifecycle_state(world, live)
    return ""


def hook_wait(world: World, owner: Owner) -> OutsideWait | None:
    """Describe which of a workload's pods wait for a hook in the snapshot; None if none does."""
    pod_names, hooks = _waiting_pods_and_hooks(world, owner)
    if not pod_names:
        return None
    pods = join_few_names(pod_names)
    verb = inflect(len(pod_names), "waits for its", "wait for their")
    return OutsideWait(
        cause=f"{pods} {verb} {hooks} hook",
        end_condition_text=f"the {hooks} hook has passed",
        advice=(
            f"Wait for the controller that handles the {hooks} hook, "
            f"or find out why it does not release {pods}"
        ),
    )


def _hooks_of(world: World, owner: Owner | None) -> frozenset[str]:
    """Return the names of the lifecycle hooks that a workload has, such as "preDelete"."""
    item = world.store.workloads.get(owner) if owner else None
    lifecycle = item.spec.lifecycle if isinstance(item, CloneSet | AdvancedStatefulSet) else None
    return (lifecycle or Lifecycle()).hooks


def _awaited_hook(world: World, live: LivePod) -> str:
    """Return the name of the hook for which the pod waits in the snapshot; empty if none."""
    hook = HOOK_BY_STATE.get(lifecycle_state(world, live), "")
    return hook if hook and live.active and hook in _hooks_of(world, live.owner) else ""


def _waiting_pods_and_hooks(world: World, owner: Owner) -> tuple[list[str], str]:
    """Return the names of the pods that wait in the snapshot, and their hooks joined by "or"."""
    pods = world.initial.store.pods_of(owner)
    hook_by_pod = {live.pod.name: hook for live in pods if (hook := _awaited_hook(world, live))}
    return sorted(hook_by_pod), " or ".join(sorted(set(hook_by_pod.values())))


def update_in_place_or_request_deletion(
    world: World, live: LivePod, policy: str, revisions: Revisions, revision: str
) -> bool:
    """Update an outdated pod in place if possible, and return whether it must be deleted instead.

    `policy` is the workload's policy for pod updates, such as InPlaceIfPossible, and `revision` is
    the pod's own revision. The result is also False if the pod has to stay as it is.
    """
    if policy not in IN_PLACE:
        return True
    old = revisions.templates.get(revision)
    new = revisions.templates[revisions.update_revision]
    if old is None:
        world.not_checked[str(live.owner)] = Unknown.NOT_READ.of("revision", revision)
        return False
    old = template_defaults(old)
    if not can_update_in_place(old, new):
        if policy == IN_PLACE_ONLY:
            world.not_checked[str(live.owner)] = _RECREATION_FORBIDDEN
            return False
        return True
    if blocking_hook_state(world, live) == PREPARING_UPDATE:
        return False  # the pod still waits for its inPlaceUpdate hook

    pod = live.pod
    # Labels that did not come from the old template are kept.
    kept = {key: value for key, value in pod.labels.items() if key not in old.metadata.labels}
    labels = {**kept, **new.metadata.labels, REVISION_LABEL: revisions.update_revision}
    spec = with_images_of(pod.spec, new.spec)
    # The fact with which kschedx starts a rollout stands for a new image, and so restarts
    # the containers. New labels and annotations restart none.
    restarts = old.spec != new.spec or bool(new.metadata.facts.restart)
    pod = replace(pod, metadata=replace(pod.metadata, labels=labels), spec=spec)
    live = world.update_in_place(live, pod, restarts=restarts)
    if restarts and live.node and not live.cannot_start_or_stop:
        kubelet.start(world, live)
    return False


def kruise_assumptions(world: World, item: Workload) -> Iterator[str]:
    """Yield clauses on what the simulation assumes about a workload's hooks and OpenKruise."""
    owner = Owner.of(item)
    if _hooks_of(world, owner) and not world.outside_waits_never_end:
        assumption = "its lifecycle hooks pass at once"
        pod_names, hooks = _waiting_pods_and_hooks(world, owner)
        if pod_names:
            verb = inflect(len(pod_names), "is waiting", "are waiting")
            assumption += f", although {join_few_names(pod_names)} {verb} for {hooks}"
        yield assumption

    original = world.initial.store.workloads.get(owner, item)
    old_resources = [container.resources for container in original.template.spec.containers]
    new_resources = [container.resources for container in item.template.spec.containers]
    if item.pod_update_policy in IN_PLACE and old_resources != new_resources:
        yield "OpenKruise recreates pods for new resources (InPlaceWorkloadVerticalScaling is off)"
