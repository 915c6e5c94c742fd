"""Builds the objects of a second database instance, to simulate the fix "add an instance".

An operator may keep a drain from evicting the only pod of a database, because there is no replica
to switch over to. To test whether a replica would help, the drain is simulated again with the pod
and the claims that the operator would create for it.
"""

from kschedx.base.record import replace
from kschedx.changes.scenarios.drain.maintenance import (
    SimulatedMaintenance,
)
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim, PersistentVolumeClaimStatus
from kschedx.model.cluster.mutations.new_pod import replacement_of
from kschedx.replay.simulate.controllers.persistent_volumes import bind_immediate_claims


def new_database_replica(
    pod: Pod, roles: dict[str, str], simulated: SimulatedMaintenance
) -> list[Object]:
    """Return the objects that an operator would create for a second instance of a database.

    These are a Pending copy of `pod` with the labels `roles`, which mark it as a replica, and an
    empty copy of each of its claims. Claims with Immediate binding come with their volumes.
    """
    snapshot = simulated.world.initial.snapshot
    volumes = []
    claims = []
    new_pod = replacement_of(pod, snapshot)
    for volume in new_pod.spec.volumes:
        source = volume.persistent_volume_claim
        old_claim = None
        if source:
            old_claim = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{source.claim_name}")
        if not source or not old_claim:  # the volume has no claim, or an unknown one
            volumes.append(volume)
            continue
        name = f"{old_claim.name}-replica"
        volumes.append(replace(volume, persistent_volume_claim=replace(source, claim_name=name)))
        claims.append(
            PersistentVolumeClaim(
                metadata=replace(old_claim.metadata, name=name, uid=name, annotations={}),
                spec=replace(old_claim.spec, volume_name=""),
                status=PersistentVolumeClaimStatus(phase="Pending"),
            )
        )
    name = f"{pod.name}-replica"
    metadata = replace(new_pod.metadata, name=name, uid=name, labels={**new_pod.labels, **roles})
    replica = replace(new_pod.with_spec(volumes=tuple(volumes)), metadata=metadata)
    return [replica, *bind_immediate_claims(claims, snapshot, simulated.world.server)]
