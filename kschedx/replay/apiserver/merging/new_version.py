"""Builds the version of an object that the simulated API server would store for a manifest.

If the object exists, the manifest is merged into it, as for `kubectl apply`. The result is a
`Proposal`: a new version that `server.py` has yet to validate and store. A "document" is an object
as plain JSON values, and is "whole" if it has all fields, which a snapshot file does not provide.
"""

from typing import NamedTuple

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import Value
from kschedx.model.ecosystem.deploy_tools import HELM, KUBECTL
from kschedx.model.snapshot.admission.field_owners import FieldOwners
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.replay.apiserver.merging.apply import ManifestToApply
from kschedx.replay.apiserver.merging.merge import without_ignored_nulls
from kschedx.replay.apiserver.merging.workload_updates import as_saved
from kschedx.replay.apiserver.method import ApplyMode, WriteMethod
from kschedx.replay.apiserver.objects.documents import (
    typed_without_defaults,
    with_last_applied,
    with_string_data_encoded,
)
from kschedx.replay.apiserver.objects.known import KnownDocument
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.write import schema_in


class StoredObject(NamedTuple):
    """What is known of the object that a manifest is merged into."""

    item: Object | None
    known: KnownDocument | None
    """The object as plain values; None if it does not exist or is not known."""
    owners: FieldOwners = FieldOwners()


def propose_version(
    named: RequestedObject, method: WriteMethod, stored: StoredObject, last: Value | None
) -> tuple[Proposal, ManifestToApply | None]:
    """Return the new version that a manifest makes of an object, and the merge that led to it.

    The merge is None if there is no stored object. `last` is the manifest that was applied last.
    """
    old, known, owners = stored
    manifest = dict(named.manifest or {})
    proposal = Proposal(named=named, after=manifest, method=method, last=last)
    apply = None
    if known is not None:
        apply = ManifestToApply(
            manifest, known.document, last, owners, method, named.type, known.is_whole
        )
        proposal = replace(
            proposal,
            after=apply.merged(_mergeable_part(manifest, old, known, last)),
            before=known.document,
            old=old,
            last=last,
            is_whole=known.is_whole,
            knows_owners=apply.knows_owners,
        )
    elif method.may_be_client_side_apply and method.tool is not HELM:
        # Helm creates the object with the nulls, and the other tools drop them.
        proposal = replace(
            proposal, after=without_ignored_nulls(manifest, None, schema_in(manifest))
        )
    after = with_string_data_encoded(proposal.after)
    if method.tool is KUBECTL and method.mode is ApplyMode.CLIENT_SIDE:
        after = with_last_applied(after, manifest)
    return replace(proposal, after=after), apply


def _mergeable_part(
    manifest: Value, old: Object | None, known: KnownDocument, last: Value | None
) -> Value:
    """Return the part of a manifest that can be merged into what is known of the object."""
    if isinstance(old, Pod) and last is not None and last.get("spec") == manifest.get("spec"):
        # Keep the stored spec, to which admission has added values.
        return manifest | {"spec": known.document.get("spec")}
    if known.is_whole or not isinstance(old, APPLIED_WORKLOADS):
        return manifest
    spec = as_saved(typed_without_defaults(manifest, type(old)), manifest.get("spec") or {}, old)
    return manifest | {"spec": spec}
