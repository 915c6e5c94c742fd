"""The update of one pod by OpenKruise: in place if its policy and the change allow that.

Upstream: openkruise/kruise pkg/util/inplaceupdate/inplace_update.go (1.9).
Differences: the grace period of an update in place takes no time.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from kschedx.api.record import replace
from kschedx.api.workloads.in_place import IN_PLACE, IN_PLACE_ONLY, fits_in_place, with_images_of
from kschedx.api.workloads.lifecycle import PREPARING_UPDATE
from kschedx.api.workloads.workload import RESTART_ANNOTATION, REVISION_LABEL, Workload
from kschedx.cluster.ownership import Owner
from kschedx.simulate import kubelet
from kschedx.simulate.controllers.lifecycle_hooks import blocked_state, hook_assumptions
from kschedx.simulate.controllers.revisions import Revisions
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World
from kschedx.snapshot.admission.defaults import template_defaults

_REFUSED: Final = "InPlaceOnly forbids recreating a pod whose revision cannot be updated in place"


def needs_recreation(
    world: World, live: LivePod, policy: str, revisions: Revisions, revision: str
) -> bool:
    """Update an outdated pod of this revision in place if possible; else return whether it must go."""
    if policy not in IN_PLACE:
        return True
    old, new = revisions.templates.get(revision), revisions.templates[revisions.update]
    if old is None:
        world.not_checked[str(live.owner)] = f"revision {revision} is not in the snapshot"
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
    """Yield what is assumed about OpenKruise's settings, if they matter to the workload's change."""
    yield from hook_assumptions(world, Owner.of(item))
    before = world.initial.store.workloads.get(Owner.of(item), item)
    old, new = ([c.resources for c in each.template.spec.containers] for each in (before, item))
    if item.pod_update_policy in IN_PLACE and old != new:
        yield "OpenKruise recreates pods for new resources (InPlaceWorkloadVerticalScaling is off)"
