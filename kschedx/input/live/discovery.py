"""API discovery: which kinds an API server serves, and in which versions.

One request to /apis shows which custom resources are installed, so that no list request is sent
for the others. It also resolves a name that the user types, such as "ledgers.example.com", to a
kind.

Upstream: api/apidiscovery/v2/types.go, and APIGroupList for servers before 1.27 (v0.35.4).
"""

from collections.abc import Iterator
from typing import Final, Self

import msgspec

from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.struct import Struct
from kschedx.model.snapshot.kinds import Kind, is_group_meant
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.model.snapshot.served_api import ServedKind

PATH: Final = "/apis"
ACCEPT: Final = (
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,"
    "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json"
)
"""The Accept header that asks for the API groups together with their resources.

An older server answers with only the groups and their versions.
"""


class _ResponseKind(Struct, frozen=True):
    kind: str = ""


class _Subresource(Struct, frozen=True):
    subresource: str = ""


class _Resource(Struct, frozen=True):
    resource: str = ""
    response_kind: _ResponseKind | None = None
    scope: str = ""
    short_names: tuple[str, ...] = ()
    singular_resource: str = ""
    subresources: tuple[_Subresource, ...] = ()


class _Version(Struct, frozen=True):
    version: str = ""
    resources: tuple[_Resource, ...] = ()
    freshness: str = ""

    def kinds(self, api_version: str) -> dict[str, ServedKind] | None:
        """Return the kinds by name; None if this version has no reliable list of resources."""
        if self.freshness != "Current":
            return None
        return {
            each.response_kind.kind: ServedKind(
                api_version,
                each.response_kind.kind,
                each.resource,
                each.scope != "Cluster",
                tuple(filter(None, (each.singular_resource, *each.short_names))),
                _Subresource("status") in each.subresources,
            )
            for each in self.resources
            if each.response_kind
        }

    def may_serve(self, plural: str) -> bool:
        """Return whether this version lists the resource, or has no reliable list of resources."""
        # An older server sends no freshness, and a "Stale" list may lack resources.
        if self.freshness != "Current":
            return True
        return any(resource.resource == plural for resource in self.resources)


class _Group(Struct, frozen=True):
    """An API group. An older server gives its name in `name`, a newer one in `metadata`."""

    name: str = ""
    metadata: ObjectMeta = ObjectMeta()
    versions: tuple[_Version, ...] = ()


def _find_kind_in_group(group: _Group, name: str) -> Kind | None:
    """Return the group's kind with this plural, lowercase kind or short name; None if none."""
    for version in group.versions:  # the server lists its preferred version first
        for resource in version.resources:
            if resource.response_kind is None:
                continue
            manifest_kind = resource.response_kind.kind
            if name in (resource.resource, manifest_kind.lower(), *resource.short_names):
                return Kind(
                    OtherObject,
                    (group.metadata.name,),
                    resource.resource,
                    resource.short_names,
                    namespaced=resource.scope != "Cluster",
                    version=version.version,
                    manifest_kind=manifest_kind,
                )
    return None


class Discovery(Struct, frozen=True):
    """The API groups of a server. A response fills only one of the two fields."""

    groups: tuple[_Group, ...] = ()
    """The groups in an older server's APIGroupList, which names no resources."""
    items: tuple[_Group, ...] = ()
    """The groups in an APIGroupDiscoveryList, with their resources."""

    @classmethod
    def parse(cls, body: bytes) -> Self:
        """Decode the response to /apis. Raises DecodeError, also if it has no groups."""
        discovery = msgspec.json.decode(body, type=cls)
        if not (discovery.groups or discovery.items):
            raise msgspec.ValidationError("every API server has groups")
        return discovery

    def versions(self, kind: Kind) -> list[str]:
        """Return the versions in which a kind may be served; empty if it is not installed."""
        versions = []
        for group in (*self.groups, *self.items):
            if kind.groups[0] not in (group.name, group.metadata.name):
                continue
            for version in group.versions:
                if version.may_serve(kind.plural):
                    versions.append(version.version)
        return versions

    def kinds_by_version(self) -> dict[str, dict[str, ServedKind] | None]:
        """Return the kinds of each API version; None where they take another request."""
        kinds = {}
        for group in (*self.groups, *self.items):
            for version in group.versions:
                api_version = f"{group.name or group.metadata.name}/{version.version}"
                kinds[api_version] = version.kinds(api_version)
        return kinds

    def custom_kinds(self, word: str) -> Iterator[Kind]:
        """Yield the custom kinds that kubectl knows by this word, such as "ledgers.example.com".

        A word without a group, such as "ledgers", may match one kind in each API group.
        """
        name, _, group_qualifier = word.lower().partition(".")
        for group in self.items:
            group_name = group.metadata.name
            # `is_custom` expects an apiVersion, hence the slash.
            if not is_custom(f"{group_name}/") or not is_group_meant(group_qualifier, group_name):
                continue
            kind = _find_kind_in_group(group, name)
            if kind is not None:
                yield kind
