"""Keeps the state that controllers have put into an object when a manifest replaces that object.

The option `--with FILE` puts the objects of a file into the snapshot, in place of those with the
same names. But a user who passes the manifest of a claim does not mean to unbind it, and one who
passes a Node with a new label does not mean to take its capacity away.
"""

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import BINDING_ANNOTATIONS
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def with_state_of_stored(item: Object, cluster: Snapshot) -> Object:
    """Return `item` with the status and the volume binding of the stored object that it replaces.

    This applies to nodes, volumes and claims. An item that has a status of its own, as in the
    output of `kubectl get`, is returned unchanged.
    """
    if not isinstance(item, Node | PersistentVolume | PersistentVolumeClaim):
        return item
    stored = cluster.get(type(item), key_of(item))
    if stored is None:
        return item
    empty_status = type(item)().status
    if item.status != empty_status:
        return item
    if isinstance(item, PersistentVolumeClaim) and isinstance(stored, PersistentVolumeClaim):
        return _with_binding_of_claim(item, stored)
    if isinstance(item, PersistentVolume) and isinstance(stored, PersistentVolume):
        spec = replace(item.spec, claim_ref=item.spec.claim_ref or stored.spec.claim_ref)
        return replace(item, spec=spec, status=stored.status)
    return replace(item, status=stored.status)


def _with_binding_of_claim(
    claim: PersistentVolumeClaim, stored: PersistentVolumeClaim
) -> PersistentVolumeClaim:
    """Return `claim` bound to the volume of `stored`, unless it names another volume or class."""
    keeps_volume = claim.spec.volume_name in ("", stored.spec.volume_name)
    keeps_class = claim.spec.storage_class_name in (None, stored.spec.storage_class_name)
    if not (stored.spec.volume_name and keeps_volume and keeps_class):
        return claim
    binding = {
        key: value
        for key, value in stored.metadata.annotations.items()
        if key in BINDING_ANNOTATIONS
    }
    metadata = replace(
        claim.metadata,
        uid=stored.metadata.uid,
        annotations={**binding, **claim.metadata.annotations},
    )
    spec = replace(
        claim.spec,
        volume_name=stored.spec.volume_name,
        storage_class_name=stored.spec.storage_class_name,
    )
    return replace(claim, metadata=metadata, spec=spec, status=stored.status)
