"""API discovery: which kinds an API server serves, and in which versions.

Upstream: api/apidiscovery/v2/types.go, and APIGroupList for servers before 1.27 (v0.35.4).
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final, Self

import msgspec

from kschedx.model.api.meta import ObjectMeta, Struct
from kschedx.model.api.other_object import OtherObject
from kschedx.model.snapshot.kinds import Kind, is_group_meant
from kschedx.model.snapshot.other_objects import is_custom

PATH: Final = "/apis"
ACCEPT: Final = (
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,"
    "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json"
)
"""Asks for the groups with their resources. An older server answers with the groups alone."""


class _ResponseKind(Struct, frozen=True):
    kind: str = ""


class _Resource(Struct, frozen=True):
    resource: str = ""
    response_kind: _ResponseKind | None = None
    scope: str = ""
    short_names: tuple[str, ...] = ()


class _Version(Struct, frozen=True):
    version: str = ""
    resources: tuple[_Resource, ...] = ()
    freshness: str = ""

    def may_serve(self, plural: str) -> bool:
        """Return whether the version has this resource, or does not tell its resources."""
        return self.freshness != "Current" or any(
            resource.resource == plural for resource in self.resources
        )


class _Group(Struct, frozen=True):
    name: str = ""
    metadata: ObjectMeta = ObjectMeta()
    versions: tuple[_Version, ...] = ()


class Discovery(Struct, frozen=True):
    """The API groups of a server, in either form of the answer."""

    groups: tuple[_Group, ...] = ()
    items: tuple[_Group, ...] = ()

    @classmethod
    def parse(cls, body: bytes) -> Self | None:
        """Return the groups in an answer; None if it has none, as every real server has some."""
        found = msgspec.json.decode(body, type=cls)
        return found if found.groups or found.items else None

    def versions(self, kind: Kind) -> list[str]:
        """Return the versions in which a kind may be served; none if it is not installed."""
        return [
            version.version
            for group in (*self.groups, *self.items)
            if kind.groups[0] in (group.name, group.metadata.name)
            for version in group.versions
            if version.may_serve(kind.plural)
        ]

    def custom_kinds(self, word: str) -> Iterator[Kind]:
        """Yield the custom kinds that kubectl knows by this word, such as "ledgers.example.com"."""
        name, _, wanted = word.lower().partition(".")
        for group in self.items:
            group_name = group.metadata.name
            if not is_custom(f"{group_name}/") or not is_group_meant(wanted, group_name):
                continue
            found = (
                Kind(
                    OtherObject,
                    (group_name,),
                    resource.resource,
                    resource.short_names,
                    namespaced=resource.scope != "Cluster",
                    version=version.version,
                    manifest_kind=resource.response_kind.kind,
                )
                for version in group.versions  # the preferred one is first
                for resource in version.resources
                if resource.response_kind is not None
                if name
                in (resource.resource, resource.response_kind.kind.lower(), *resource.short_names)
            )
            yield from islice(found, 1)
