"""Finds what is not simulated when a script deletes or changes a ResourceClaim or its template.

A simulation shows what such a write does to the pods that wait for a node. It does not keep a claim
while a pod uses it, does not make a pod's generated claim again, and does not test the pods that
come after the script.
"""

from collections.abc import Iterator

from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.workloads.ownership import Owner, templates_of
from kschedx.model.snapshot.kinds import POD_OWNERS
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.world import World


def doubts_about_device_claim(write: Write, world: World) -> Iterator[Doubt]:
    """Yield a doubt if more than the waiting pods may depend on a written claim or template."""
    old = write.before.typed_object
    if isinstance(old, RESOURCE_CLAIM.if_loaded):
        is_in_use = bool(old.status.reserved_for) or _is_generated_for_pod(old, world)
        if is_in_use or _has_other_users(old, world):
            yield Doubt(
                f"what the change of {write.name} does to its users is not simulated",
                subject=Uncertainty.EFFECT_OF_OBJECT.of(write.name),
            )
    elif isinstance(old, RESOURCE_CLAIM_TEMPLATE.if_loaded) and _has_other_users(old, world):
        yield Doubt(
            f"what the change of {write.name} does to later pods is not simulated",
            subject=Uncertainty.EFFECT_OF_OBJECT.of(write.name),
        )


def _is_generated_for_pod(claim: Object, world: World) -> bool:
    owners = {reference.uid for reference in claim.metadata.owner_references}
    return any(live.uid in owners for live in world.store.pods.in_namespace(claim.namespace))


def _has_other_users(item: Object, world: World) -> bool:
    """Return whether a pod with a node names `item`, or a workload that has no waiting pod."""
    pods = world.store.pods.in_namespace(item.namespace)
    users = [live for live in pods if live.active and _names(live.pod.spec, item)]
    if any(live.node for live in users):
        return True
    with_waiting_pods = set(map(world.store.workload_of, users))
    return any(
        _names(template.spec, item)
        for owner in _top_pod_owners(item.namespace, world)
        if Owner.of(owner) not in with_waiting_pods
        for template in templates_of(owner)
    )


def _top_pod_owners(namespace: str, world: World) -> Iterator[PodOwner]:
    """Yield the workloads and CronJobs of a namespace that have no controller."""
    stored = (world.snapshot.in_namespace(kind, namespace).values() for kind in POD_OWNERS)
    for items in (world.store.workloads.values(), *stored):
        for item in items:
            if item.namespace == namespace and item.metadata.controller is None:
                yield item


def _names(spec: PodSpec, item: Object) -> bool:
    """Return whether a pod spec refers to this claim or template."""
    if isinstance(item, RESOURCE_CLAIM.if_loaded):
        return any(entry.resource_claim_name == item.name for entry in spec.resource_claims)
    return any(entry.resource_claim_template_name == item.name for entry in spec.resource_claims)
