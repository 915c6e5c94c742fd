"""Guesses the spec of a missing PersistentVolumeClaim from the claims beside it.

A fix that creates a claim has to state its access modes and its size. If the pod mounts two other
claims of 20Gi with ReadWriteMany, the fix takes those values in place of placeholders.
"""

from kschedx.base.record import Record
from kschedx.base.words import noun_and_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY, format_exact
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import named_claims, storage_bytes, storage_class_name
from kschedx.model.snapshot.snapshot import Snapshot


class SiblingValues(Record):
    """The values on which the siblings of a claim agree. Each is empty if they do not."""

    names: tuple[str, ...] = ()
    access_modes: tuple[str, ...] = ()
    size: str = ""
    storage_class: str = ""

    @property
    def note(self) -> str:
        """The words that say where the values come from; empty if there is no value."""
        if not (self.access_modes or self.size or self.storage_class):
            return ""
        return f"the values come from {noun_and_names('claim', self.names)}, so check them"


def sibling_values(pod: Pod, snapshot: Snapshot, storage_class: str = "") -> SiblingValues:
    """Return what the bound claims that the pod mounts have in common.

    With `storage_class`, only claims of that class count, since another may lack their modes.
    """
    names = sorted(set(named_claims(pod.spec)))
    claims = (snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}") for name in names)
    siblings = [
        claim
        for claim in claims
        if claim and claim.spec.volume_name and storage_class in ("", storage_class_name(claim))
    ]
    modes = {claim.spec.access_modes for claim in siblings}
    sizes = {storage_bytes(claim.spec.resources.requests) for claim in siblings}
    classes = set(map(storage_class_name, siblings))
    size = sizes.pop() if len(sizes) == 1 else 0
    return SiblingValues(
        tuple(claim.name for claim in siblings),
        modes.pop() if len(modes) == 1 else (),
        format_exact(MEMORY, size) if size else "",
        classes.pop() if len(classes) == 1 else "",
    )
