"""Requests about single objects of any kind, such as dry runs and those of --read-keys.

kschedx sends a manifest to the API server as a dry run, to learn whether it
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
from kschedx.base.nested_values import mappings_in_list, value_at
from kschedx.base.record import Record, replace
from kschedx.input.live.client import ClusterConnection, HttpResponse
from kschedx.input.live.retries import RetryingReader
from kschedx.model.api.reply import Reply
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.snapshot.admission.requirements import binary_keys_in, data_keys_in
from kschedx.model.snapshot.served_api import ServedKind

_NO_RESPONSE: Final = 0
"""The status of a `Reply` if there was no usable response."""
MAX_PARALLEL_REQUESTS: Final = 10
"""The number of these requests that are sent in parallel."""
_PATH_SEGMENT: Final = lazy_compile(r"[A-Za-z0-9][A-Za-z0-9_.:@-]{0,252}")
"""Pattern for a name that is safe as one segment of a URL path."""
_WARNING: Final = lazy_compile(r'\d{3} \S+ "((?:[^"\\]|\\.)*)"')
"""Pattern for a Warning header such as `299 - "text"`. The group is the text."""


def version_path(api_version: str) -> str | None:
    """Return the path of an API version, such as "/apis/apps/v1"; None if it is not valid."""
    if not all(map(_PATH_SEGMENT.fullmatch, api_version.split("/", 1))):
        return None
    return f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"


def path_of(kind: ServedKind, namespace: str, name: str | None = None) -> str | None:
    """Return the path of an object, or of its collection; None if a name is not valid."""
    scope = ("namespaces", namespace) if kind.is_namespaced else ()
    parts = [*scope, kind.plural, *([] if name is None else [name])]
    prefix = version_path(kind.api_version)
    if not (prefix and all(map(_PATH_SEGMENT.fullmatch, parts))):
        return None
    return "/".join((prefix, *(quote(part, safe=":@") for part in parts)))


def core_kind(kind: str) -> ServedKind:
    """Return the ServedKind for "Pod", "PersistentVolumeClaim", "Secret" or "ConfigMap"."""
    return ServedKind("v1", kind, f"{kind.lower()}s", is_namespaced=True)


def takes_dry_runs(cluster: ClusterConnection, api_version: str) -> bool:
    """Return whether the API server itself is known to serve an API version.

    An aggregated API server may ignore dryRun, and really write the object.
    """
    if any(served == api_version for served, _ in served_kinds()):
        return True
    if (path := version_path(api_version)) is None:
        return False
    group, _, version = api_version.rpartition("/")
    api_service = get(cluster, f"/apis/apiregistration.k8s.io/v1/apiservices/{version}.{group}")
    if api_service.succeeds:
        return not value_at(api_service.value, "spec.service")
    # Without the right to read APIServices, the only sign is the storage hash that a CRD gets.
    resources = mappings_in_list(value_at(get(cluster, path).value, "resources"))
    # A name with a slash, such as "pods/log", is that of a subresource.
    hashes = [
        each.get("storageVersionHash") for each in resources if "/" not in str(each.get("name"))
    ]
    return bool(hashes) and all(hashes)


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
    path = path_of(core_kind(kind), namespace, name)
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
