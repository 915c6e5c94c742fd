"""Finds the writes that the simulated API server accepts, but that the real one may refuse.

In each case the manifests show a likely reason, and the input lacks the fact that would settle it.
For example, a manifest states a `resourceVersion`, and the stored object was not read.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.nested_values import text_at
from kschedx.base.words import join_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.write import Stored, Write

_RESOURCE_VERSION: Final = "metadata.resourceVersion"
_UPDATABLE_POD_FIELDS: Final = frozenset(
    {
        "activeDeadlineSeconds",
        "affinity",
        "image",
        "nodeSelector",
        "schedulingGates",
        "terminationGracePeriodSeconds",
        "tolerations",
    }
)
"""The fields of a pod that an update may change in some cases, which the simulated server tests.

Upstream: pkg/apis/core/validation/validation.go, ValidatePodUpdate.
"""


def unseen_refusal_doubts(writes: Sequence[Write], cluster: Snapshot) -> Iterator[Doubt]:
    """Yield a doubt for each manifest that may be refused. `cluster` is as before the writes."""
    accepted = [write for write in writes if isinstance(write, Stored) and _manifest_of(write)]
    for write in accepted:
        if write.dry_run.is_accepted:
            continue
        reasons = {
            "resourceVersion": _uncompared_version(write, cluster),
            "fixed fields": _fixed_pod_fields(write),
        }
        for about, reason in reasons.items():
            if reason:
                name = without_api_group(write.name)
                origin = RiskOrigin(name, f"the API server may refuse {name}", reason, about=about)
                yield Doubt.of(origin, DoubtCode.MAY_BE_REFUSED)


def _manifest_of(write: Write) -> Value:
    manifest = write.requested_object and write.requested_object.manifest
    return dict(manifest or {})


def _uncompared_version(write: Write, cluster: Snapshot) -> str:
    """Return a clause if the manifest has a resourceVersion that is not known to be current."""
    stated = text_at(_manifest_of(write), _RESOURCE_VERSION)
    if not stated.isdecimal() or not int(stated) or cluster.is_invented:
        return ""
    if write.before.is_absent:
        return ""  # the tools leave the version out when they create an object
    is_from_cluster = write.before.known_fields is not Knowledge.MANIFEST_ONLY
    stored = text_at(write.before.document, _RESOURCE_VERSION) if is_from_cluster else ""
    if stated == stored:
        return ""
    known = "the input has another one" if stored else "the input lacks that"
    return f"its manifest has a resourceVersion, which must be the current one, and {known}"


def _fixed_pod_fields(write: Write) -> str:
    """Return a clause if a manifest may change fixed fields of a pod that has no last manifest.

    Admission has changed the stored pod, so a difference from it is no proof of a refusal.
    """
    if not isinstance(write.before.typed_object, Pod) or write.last_applied is not None:
        return ""
    fields = set()
    for change in write.changes:
        if change.path[0] == "spec" and change.new is not None:
            is_in_container = change.path[1] in ("containers", "initContainers")
            # Such a path is, for example, spec, containers, [app], command.
            fields.add(change.path[3] if is_in_container and change.path[3:] else change.path[1])
    if fixed := sorted(fields - _UPDATABLE_POD_FIELDS):
        return f"a pod cannot change its {join_names(fixed)}, and its last manifest is not known"
    return ""
