"""Writes the notes on the claims that stay behind when a script deletes workloads.

After `kubectl delete statefulset db`, a note says that its claims stay, with their data.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.words import inflect, join_few_names, noun_and_names
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.apiserver.write import Deleted, Refused
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claims_by_ordinal,
    deletes_claims_with_set,
)


def leftover_notes(result: ChangeResult) -> Iterator[str]:
    """Yield notes on the claims that stay."""
    last_writes = {write.name: write for write in result.writes if not isinstance(write, Refused)}
    deletions = (write for write in last_writes.values() if isinstance(write, Deleted))
    deleted = (write.before.typed_object for write in deletions if not write.orphans_dependents)
    return _claim_notes([item for item in deleted if isinstance(item, Workload)], result)


def _claim_notes(deleted: Sequence[Workload], result: ChangeResult) -> Iterator[str]:
    """Yield notes on the volume claims that outlive the deleted workloads."""
    before = result.before
    after = result.world.snapshot
    claim_keys: list[str] = []
    with_unread_claims: list[str] = []
    for workload in deleted:
        claim_keys += map(key_of, claims_by_ordinal(workload, before))
        for template in workload.templates:
            claim_keys += (f"{workload.namespace}/{name}" for name in named_claims(template.spec))
        keeps_claims = workload.claim_templates and not deletes_claims_with_set(workload)
        if keeps_claims and not before.was_read(PersistentVolumeClaim, workload.namespace):
            with_unread_claims.append(str(ObjectName.of(workload)))
    claims = (after.get(PersistentVolumeClaim, key) for key in dict.fromkeys(claim_keys))
    kept = [key_of(claim) for claim in claims if claim and not claim.metadata.deletion_timestamp]
    if kept:
        verb = inflect(len(kept), "stays, with its", "stay, with their")
        yield f"the {noun_and_names('claim', kept)} {verb} data"
    if with_unread_claims:
        names = join_few_names(with_unread_claims)
        yield f"any claims from the templates of {names} stay, with their data"
