"""The checks that Helm makes of a revision's new objects before it writes anything.

Helm refuses an install or upgrade if the cluster does not serve an object's kind, or if the object
exists already and does not belong to the release. kschedx first tests the owners in the simulated
cluster. With a live cluster, it also lets the real `helm` test the objects in a dry run, and parses
Helm's error.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.helm.release_objects import KINDS_IN_RELEASES, is_in_release
from kschedx.changes.deploy.helm.revisions import (
    ReleaseName,
    ReleaseRevision,
    RenderedRevision,
    stored_object,
)
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.input.repository.masking import safe_message
from kschedx.input.repository.workstation import Workstation
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME, RELEASE_NAMESPACE
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.objects.named import RequestedObject

UNKNOWN_KIND_PATTERN: Final = lazy_compile(r'no matches for kind "(\w+)" in version "([\w./-]+)"')
"""Matches Helm's error for a kind that is not served. It captures the kind and the apiVersion."""
_FOREIGN_OBJECT: Final = lazy_compile(
    r'(\w+) "([\w.:-]+)" in namespace "([\w-]*)" exists and cannot be'
)
"""Matches Helm's error for an object of another owner. It captures the kind, name and namespace."""
_WRONG_OWNER_MARK: Final = lazy_compile(
    r'key "([\w./-]+)" must equal "[^"]*": current value is "([\w.-]+)"'
)
"""Matches each wrong label or annotation in that error. It captures the key and its value.

Upstream: Helm pkg/action/validate.go checkOwnership.
"""


class UnknownKindError(RefusedError):
    """Error for a kind that the cluster does not serve today."""

    def __init__(self, kind: str, version: str) -> None:
        hint = "install its CustomResourceDefinition first" if is_custom(version) else None
        super().__init__(
            f"the cluster does not serve {kind} in {version}",
            hint,
            subject=Objection.NOT_SERVED.of(kind, version),
        )


def require_creatable(
    new: RenderedRevision,
    base: ReleaseRevision | None,
    server: ScriptServer,
    workstation: Workstation,
) -> None:
    """Raise RefusedError if Helm would refuse the objects that the revision `new` adds to `base`.

    `base` is None for an install. Raises UndecidedError if Helm's dry run fails for another reason.
    """
    release = new.release
    installed = base.content.objects if base and base.content else {}
    added = {name: named for name, named in new.content.objects.items() if name not in installed}
    for name, named in added.items():
        item = stored_object(named, name, server.snapshot)
        if not isinstance(item, KINDS_IN_RELEASES):
            continue
        if not is_in_release(item, release.namespace, release.name):
            raise _foreign_object_error(name, release, item.metadata.annotations)

    stubs = list(_stubs_for_dry_run(added, server, installs_crds=new.has_crds and base is None))
    if not stubs or workstation.cluster_options is None:  # None means that no cluster is live
        return
    helm_output = workstation.dry_run_error(release.namespace, release.name, stubs)
    if match := _FOREIGN_OBJECT.search(helm_output):
        kind, object_name, namespace = match.groups()
        annotations = dict(_WRONG_OWNER_MARK.findall(helm_output))
        raise _foreign_object_error(ObjectName(kind, namespace, object_name), release, annotations)
    if match := UNKNOWN_KIND_PATTERN.search(helm_output):
        raise UnknownKindError(match[1], match[2])
    if helm_output:
        raise UndecidedError(
            safe_message("helm template", helm_output, ()),
            subject=Uncertainty.FAILED_RENDERING.of(release, helm_output),
        )


def _stubs_for_dry_run(
    objects: dict[ObjectName, RequestedObject], server: ScriptServer, *, installs_crds: bool
) -> Iterator[dict[str, Any]]:
    """Yield a manifest with only the kind and name for each object that a dry run can judge.

    The real cluster has not seen the script's earlier commands. So an object is skipped if the
    script may have changed it, or if the script or the chart may still define its custom kind.
    """
    for name, named in objects.items():
        manifest = named.manifest or {}
        stub = {"apiVersion": manifest["apiVersion"], "kind": manifest["kind"]}
        may_get_defined = is_custom(stub["apiVersion"]) and (installs_crds or server.written)
        if not (may_get_defined or server.may_have_written(name)):
            yield stub | {"metadata": {"name": name.name, "namespace": name.namespace}}


def _foreign_object_error(
    name: ObjectName, release: ReleaseName, annotations: Mapping[str, str]
) -> RefusedError:
    """Return the error for an existing object that does not belong to `release`.

    `annotations` has at least those of the object's release annotations that name another release.
    """
    owner = ReleaseName(
        annotations.get(RELEASE_NAMESPACE, release.namespace),
        annotations.get(RELEASE_NAME, release.name),
    )
    message = f"{name} exists, and is no part of {release}"
    hint = "give it another name in the values"
    if owner == release:  # no other release has the object, so none would lose it
        return RefusedError(
            message,
            f"{hint}, or add --take-ownership to adopt it",
            subject=Objection.FOREIGN_OBJECT.of(name, release, owner),
        )
    if owner.name == release.name:  # the user has probably meant the release in that namespace
        hint = f"to change that release, use -n {owner.namespace}"
    return RefusedError(
        f"{message}, but of {owner}",
        hint,
        subject=Objection.FOREIGN_OBJECT.of(name, release, owner),
    )
