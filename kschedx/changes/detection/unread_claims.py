"""Finds the claims that a StatefulSet's retention policy deletes, although they were not read.

A simulation can only delete the claims that it has. But a pod on a node proves that its claims
exist and are bound, and the StatefulSet has their names and its policy. So scaling down a set with
`whenScaled: Delete` is known to lose data even if listing claims is forbidden.
"""

from collections.abc import Iterator, Sequence

from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, ordinal_of, pods_of
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Refused, orphans_dependents
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claim_names_of,
    deletes_claims_when_scaled,
    deletes_claims_with_set,
    reference_to_set,
    unreached_claims,
)


def lost_unread_claims(change: ChangeResult, before: Snapshot) -> Iterator[PersistentVolumeClaim]:
    """Yield a stand-in, without a spec, for each lost claim that `before` does not have."""
    if before.coverage.has_all(PersistentVolumeClaim.kind_name):
        return
    for item in (item for kind in ROLLED_OUT for item in before.all(kind).values()):
        if item.claim_templates and not before.was_read(PersistentVolumeClaim, item.namespace):
            yield from _lost_claims_of(item, change, before)


def _lost_claims_of(
    item: Workload, change: ChangeResult, before: Snapshot
) -> list[PersistentVolumeClaim]:
    name = ObjectName.of(item)
    writes = [
        write for write in change.writes if write.name == name and not isinstance(write, Refused)
    ]
    final = change.world.store.workloads.get(Owner.of(item))
    later = (*(write.after.typed_object for write in writes), final)
    versions = [version for version in later if isinstance(version, Workload)]
    claims = list(_claims_of_placed_pods(item, before))
    lost = [claim for ordinal, claim in claims if _is_scaled_away(ordinal, item, versions)]

    is_deleted = final is None or final.metadata.uid != item.metadata.uid
    if not is_deleted or any(orphans_dependents(write) for write in writes):
        return lost
    deletions = (write.before.typed_object for write in writes if write.after.typed_object is None)
    as_deleted = next((old for old in deletions if isinstance(old, Workload)), item)
    if deletes_claims_with_set(as_deleted):
        return [claim for _, claim in claims]
    with_claims = before.with_objects(claim for _, claim in claims)
    return lost + [claim for claim in unreached_claims(item, with_claims) if claim not in lost]


def _claims_of_placed_pods(
    item: Workload, cluster: Snapshot
) -> Iterator[tuple[int, PersistentVolumeClaim]]:
    """Yield the ordinal of each pod that has a node, with a stand-in for each of its claims."""
    owners = (reference_to_set(item),) if deletes_claims_with_set(item) else ()
    for pod in sorted(pods_of(cluster, item), key=lambda pod: pod.name):
        ordinal = ordinal_of(pod)
        if ordinal is None or not pod.spec.node_name:
            continue
        for name in claim_names_of(item, pod.name).values():
            metadata = ObjectMeta(name=name, namespace=item.namespace, owner_references=owners)
            yield ordinal, PersistentVolumeClaim(metadata=metadata)


def _is_scaled_away(ordinal: int, old: Workload, versions: Sequence[Workload]) -> bool:
    """Return whether one of the later `versions` of a set drops this pod with its claims."""

    def is_wanted_by(item: Workload) -> bool:
        return 0 <= ordinal - item.first_ordinal < item.replicas

    return is_wanted_by(old) and any(
        deletes_claims_when_scaled(new) and not is_wanted_by(new) for new in versions
    )
