"""Builds the version of an object that the simulated API server would store for a manifest.

If the object exists, the manifest is merged into it, as for `kubectl apply`. The result is a
`Proposal`: a new version that `server.py` has yet to validate and store.
"""

from kschedx.model.api.pod import Pod
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import Value
from kschedx.model.ecosystem.deploy_tools import HELM, KUBECTL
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
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import Knowledge, Version
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.write import schema_in


def propose_version(
    named: RequestedObject,
    method: WriteMethod,
    stored: Version,
    last: Value | None = None,
    owners: FieldOwners | None = None,
) -> tuple[Proposal, ManifestToApply | None]:
    """Return the new version that a manifest makes of an object, and the merge that led to it.

    The merge is None if there is no stored object. `last` is the manifest that was applied last,
    and `owners` are the owners of the stored object's fields, if these are known.
    """
    manifest = dict(named.manifest or {})
    document = manifest
    apply = None
    if stored.document:
        apply = ManifestToApply(manifest, stored, last, owners or FieldOwners(), method, named.type)
        document = apply.merged(_mergeable_part(manifest, stored, last))
    elif method.may_be_client_side_apply and method.tool is not HELM:
        # Helm creates the object with the nulls, and the other tools drop them.
        document = without_ignored_nulls(manifest, None, schema_in(manifest))
    document = with_string_data_encoded(document)
    if method.tool is KUBECTL and method.mode is ApplyMode.CLIENT_SIDE:
        document = with_last_applied(document, manifest)
    proposal = Proposal(
        requested_object=named,
        before=stored,
        after=Version(None, document, stored.known_fields if apply else Knowledge.WHOLE),
        last_applied=last,
        knows_field_owners=apply is None or apply.knows_owners,
        method=method,
    )
    return proposal, apply


def _mergeable_part(manifest: Value, stored: Version, last: Value | None) -> Value:
    """Return the part of a manifest that can be merged into what is known of the object."""
    old = stored.typed_object
    if isinstance(old, Pod) and last is not None and last.get("spec") == manifest.get("spec"):
        # Keep the stored spec, to which admission has added values.
        return manifest | {"spec": stored.document.get("spec")}
    if stored.known_fields is not Knowledge.SNAPSHOT_ONLY or not isinstance(old, APPLIED_WORKLOADS):
        return manifest
    spec = as_saved(typed_without_defaults(manifest, type(old)), manifest.get("spec") or {}, old)
    return manifest | {"spec": spec}
