"""Tells whether the annotation helm.sh/resource-policy keeps Helm from deleting an object."""

from typing import Any

from kschedx.changes.deploy.commands import (
    ScriptProgress,
)
from kschedx.changes.deploy.helm.revisions import (
    stored_object,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import HELM
from kschedx.model.ecosystem.tool_options import HELM_KEEP, HELM_KEEP_AT_UNINSTALL
from kschedx.model.snapshot.admission.field_owners import fields_by_manager
from kschedx.model.snapshot.admission.object_options import ObjectOptions
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject


def is_kept_by_policy(
    name: ObjectName,
    named: RequestedObject,
    snapshot: Snapshot,
    progress: ScriptProgress,
    *,
    is_uninstall: bool,
) -> bool | None:
    """Return whether helm.sh/resource-policy saves an object from deletion; None if unknown.

    `named` is the object in the old revision. It has no manifest if only a snapshot shows the
    release. `snapshot` is the cluster at the time of the deletion.
    """
    stored = stored_object(named, name, snapshot)
    manifest = metadata_of(named.manifest)
    options = ObjectOptions(snapshot, stored, manifest, last_applied=manifest)
    if not is_uninstall:
        return options.has(HELM_KEEP)
    if named.manifest:
        # Helm deletes only what has no policy at all (pkg/action/resource_policy.go).
        return HELM_KEEP_AT_UNINSTALL.key in manifest.metadata.annotations
    # Without the manifest, the live object has to stand in for it. Its annotation counts only if it
    # comes from the chart, and was not added by somebody else.
    if stored is None or not options.is_on_live_object(HELM_KEEP_AT_UNINSTALL):
        return False
    return _has_helm_set_policy(progress.server().initial.original_document(stored))


def _has_helm_set_policy(document: dict[str, Any] | None) -> bool | None:
    """Return whether Helm owns an object's resource-policy annotation; None if that is unknown."""
    fields_of_managers = fields_by_manager(document or {})
    if not fields_of_managers:
        return None
    helm_fields = fields_of_managers.get(HELM.field_manager, {})
    annotations = helm_fields.get("f:metadata", {}).get("f:annotations", {})
    return f"f:{HELM_KEEP.key}" in annotations
