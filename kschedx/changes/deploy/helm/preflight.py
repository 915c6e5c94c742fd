"""What Helm requires of new objects before it writes any: a known kind, and no other owner."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.helm.release_objects import IN_RELEASES, is_in_release
from kschedx.changes.deploy.helm.revisions import (
    ReleaseName,
    ReleaseRevision,
    RenderedRevision,
    stored_object,
)
from kschedx.changes.deploy.script_server import ScriptServer
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME, RELEASE_NAMESPACE
from kschedx.model.repository.masking import safe_message
from kschedx.model.repository.workstation import Workstation
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.named import Named

UNKNOWN_KIND: Final = lazy_compile(r'no matches for kind "(\w+)" in version "([\w./-]+)"')
_FOREIGN: Final = lazy_compile(r'(\w+) "([\w.:-]+)" in namespace "([\w-]*)" exists and cannot be')
_OTHER_VALUE: Final = lazy_compile(
    r'key "([\w./-]+)" must equal "[^"]*": current value is "([\w.-]+)"'
)
"""Upstream: Helm pkg/action/validate.go checkOwnership."""


class UnknownKindError(RefusedError):
    """Error for a kind that the cluster does not serve today."""

    def __init__(self, kind: str, version: str) -> None:
        hint = "install its CustomResourceDefinition first" if is_custom(version) else None
        super().__init__(f"the cluster does not serve {kind} in {version}", hint)


def require_creatable(
    new: RenderedRevision,
    base: ReleaseRevision | None,
    server: ScriptServer,
    workstation: Workstation,
) -> None:
    """Raise RefusedError if Helm would not begin to write, and UndecidedError if it cannot tell."""
    release = new.release
    own = base.content.objects if base and base.content else {}
    added = {name: named for name, named in new.content.objects.items() if name not in own}
    for name, named in added.items():
        item = stored_object(named, name, server.snapshot)
        if isinstance(item, IN_RELEASES) and not is_in_release(
            item, release.namespace, release.name
        ):
            raise _foreign(name, release, item.metadata.annotations)
    headers = list(_headers(added, server, brings_kinds=new.has_crds and base is None))
    if not headers or workstation.cluster_options is None:
        return
    objection = workstation.objection_to(release.namespace, release.name, headers)
    if found := _FOREIGN.search(objection):
        marks = dict(_OTHER_VALUE.findall(objection))
        raise _foreign(ObjectName(found[1], found[3], found[2]), release, marks)
    if found := UNKNOWN_KIND.search(objection):
        raise UnknownKindError(found[1], found[2])
    if objection:
        raise UndecidedError(safe_message("helm template", objection, ()))


def _headers(
    objects: dict[ObjectName, Named], server: ScriptServer, *, brings_kinds: bool
) -> Iterator[dict[str, Any]]:
    """Yield the kind and the name of each object about which today's cluster is still right."""
    for name, named in objects.items():
        header = {key: (named.manifest or {})[key] for key in ("apiVersion", "kind")}
        may_get_defined = is_custom(header["apiVersion"]) and (brings_kinds or server.written)
        if not (may_get_defined or server.may_have_written(name)):
            yield header | {"metadata": {"name": name.name, "namespace": name.namespace}}


def _foreign(name: ObjectName, release: ReleaseName, marks: Mapping[str, str]) -> RefusedError:
    """Return the error for an object. `marks` has at least its annotations that differ."""
    owner = ReleaseName(
        marks.get(RELEASE_NAMESPACE, release.namespace), marks.get(RELEASE_NAME, release.name)
    )
    message = f"{name} exists, and is no part of {release}"
    rename = "give it another name in the values"
    if owner == release:  # no release has it, so none would lose it
        return RefusedError(message, f"{rename}, or add --take-ownership to adopt it")
    hint = (
        f"to change that release, use -n {owner.namespace}"
        if owner.name == release.name
        else rename
    )
    return RefusedError(f"{message}, but of {owner}", hint)
