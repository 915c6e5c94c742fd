"""Requests about single objects of any kind, for --dry-run=server and --read-keys.

With --dry-run=server, kschedx sends a manifest to the API server as a dry run, to learn whether it
would be admitted. With --read-keys, it looks up which keys a Secret or a ConfigMap has. A refusal
is not raised, but returned as a `Reply`; status 0 means that there was no usable response.
"""

import re
from collections.abc import Mapping
from functools import partial
from http import HTTPStatus
from typing import Any, Final, Literal
from urllib.parse import quote

import msgspec

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.input.live.client import ClusterConnection, HttpResponse
from kschedx.input.live.retries import RetryingReader
from kschedx.model.api.reply import Reply
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.snapshot.admission.requirements import binary_keys_in, data_keys_in

_NO_RESPONSE: Final = 0
"""The status of a `Reply` if there was no usable response."""
MAX_PARALLEL_REQUESTS: Final = 10
"""The number of these requests that are sent in parallel."""
_PATH_SEGMENT: Final = lazy_compile(r"[A-Za-z0-9][A-Za-z0-9_.:@-]{0,252}")
"""Pattern for a name that is safe as one segment of a URL path."""
_WARNING: Final = lazy_compile(r'\d{3} \S+ "((?:[^"\\]|\\.)*)"')
"""Pattern for a Warning header such as `299 - "text"`. The group is the text."""


class ServedKind(Record):
    """The URL path under which an API server serves the objects of a kind."""

    prefix: str
    """The path of the API version, such as "/apis/apps/v1"."""
    plural: str
    is_namespaced: bool

    def path(self, namespace: str, name: str | None = None) -> str | None:
        """Return the path of an object, or of its collection; None if a name is not valid."""
        scope = ("namespaces", namespace) if self.is_namespaced else ()
        parts = [*scope, self.plural]
        if name is not None:
            parts.append(name)
        if not all(_PATH_SEGMENT.fullmatch(part) for part in parts):
            return None
        return "/".join((self.prefix, *(quote(part, safe=":@") for part in parts)))


def core_kind(kind: str) -> ServedKind:
    """Return the ServedKind for "Pod", "PersistentVolumeClaim", "Secret" or "ConfigMap"."""
    return ServedKind("/api/v1", f"{kind.lower()}s", is_namespaced=True)


def read_served_kinds(cluster: ClusterConnection, api_version: str) -> dict[str, ServedKind] | None:
    """Return the kinds that the server serves in an API version, by name, without subresources.

    The result is empty if the version is not served. It is None if the kinds are unknown, or if an
    aggregated API server has them: such a server may ignore dryRun, and really write the object.
    """
    group, _, version = api_version.rpartition("/")
    segments = [group, version] if group else [version]
    if not all(_PATH_SEGMENT.fullmatch(segment) for segment in segments):
        return None
    prefix = f"/apis/{api_version}" if group else f"/api/{version}"
    reply = get(cluster, prefix)
    if not reply.succeeds:
        return {} if reply.status == HTTPStatus.NOT_FOUND else None
    # A name with a slash, such as "pods/log", is that of a subresource.
    resources = [
        resource
        for resource in value_at(reply.value, "resources") or ()
        if isinstance(resource, dict) and "/" not in str(resource.get("name"))
    ]
    is_built_in = any(served == api_version for served, _ in served_kinds())
    if not (is_built_in or _is_served_locally(cluster, f"{version}.{group}", resources)):
        return None
    return {
        str(resource.get("kind")): ServedKind(
            prefix, str(resource["name"]), bool(resource.get("namespaced"))
        )
        for resource in resources
    }


def _is_served_locally(
    cluster: ClusterConnection, name: str, resources: list[dict[str, Any]]
) -> bool:
    """Return whether the API server itself, and no aggregated one, serves the APIService `name`."""
    api_service = get(cluster, f"/apis/apiregistration.k8s.io/v1/apiservices/{name}")
    if api_service.succeeds:
        return not value_at(api_service.value, "spec.service")
    # Without the right to read APIServices, the only sign is the storage hash that a CRD gets.
    return all(resource.get("storageVersionHash") for resource in resources)


def get(cluster: ClusterConnection, path: str) -> Reply:
    """Read one object. Raises KschedxError if the server keeps failing, or refuses the login."""
    return _as_reply(RetryingReader(cluster).get_object(path))


def send_dry_run(
    cluster: ClusterConnection,
    method: Literal["POST", "PUT", "PATCH"],
    path: str,
    body: tuple[str, Any],
    query: Mapping[str, str],
) -> Reply:
    """Send a write request as a dry run. Raises KschedxError as `get` does.

    `body` is the content type, and the value to encode as JSON.
    """
    content_type, value = body
    content = content_type, msgspec.json.encode(value)
    request = partial(cluster.dry_run, method, path, content, query)
    return _as_reply(RetryingReader(cluster).dry_run(path, request))


class ConfigKeys(Record):
    """What --read-keys keeps of a Secret or a ConfigMap."""

    names: frozenset[str]
    is_immutable: bool
    binary_names: frozenset[str]
    """Those of `names` that are in `binaryData`."""


def read_keys(
    cluster: ClusterConnection, kind: str, namespace: str, name: str
) -> ConfigKeys | bool:
    """Return the keys of a Secret or a ConfigMap.

    If the keys cannot be read, return whether the object may exist: False only if the server says
    that it does not.
    """
    path = core_kind(kind).path(namespace, name)
    reply = get(cluster, path) if path else Reply(_NO_RESPONSE)
    if reply.succeeds:
        is_immutable = value_at(reply.value, "immutable") is True
        names = frozenset(data_keys_in(reply.value))
        return ConfigKeys(names, is_immutable, binary_keys_in(reply.value))
    return reply.status != HTTPStatus.NOT_FOUND


def _as_reply(response: HttpResponse) -> Reply:
    """Turn a response that was read to its end into a Reply."""
    body = response.body
    try:
        value = msgspec.json.decode(body)
    except msgspec.DecodeError, RecursionError:
        value = None
    reply = Reply(response.status, value=value, warnings=_read_warnings(response))
    if reply.succeeds:
        return (
            reply if isinstance(value, dict) else Reply(_NO_RESPONSE, "its answer cannot be read")
        )
    # The API server refuses with a Status object. Another body, such as a proxy's error page, is
    # no refusal. The exception is the server's plain "404 page not found" for an unknown path.
    if value_at(value, "kind") != "Status":
        is_absent = response.status == HTTPStatus.NOT_FOUND and body.startswith(b"404 page not")
        status = response.status if is_absent else _NO_RESPONSE
        return Reply(status, f"the HTTP status is {response.status}")
    return replace(reply, message=str(value.get("message")), value=None)


def _read_warnings(response: HttpResponse) -> tuple[str, ...]:
    """Return the texts of the response's Warning headers, with backslash escapes removed."""
    warnings = []
    for name, header in response.headers.items():
        if name.lower() == "warning":
            for escaped in _WARNING.findall(header):
                warnings.append(re.sub(r"\\(.)", r"\1", escaped))
    return tuple(warnings)
