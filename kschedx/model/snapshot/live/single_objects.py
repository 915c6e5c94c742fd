"""Requests about single objects of any kind, for --dry-run=server and --read-keys."""

import re
from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import Any, Final, Literal
from urllib.parse import quote

import msgspec

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.model.api.reply import Reply
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.snapshot.admission.requirements import keys_in
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.live.client import ClusterConnection, HttpResponse, NoAnswerError

AT_A_TIME: Final = 10
"""The number of these requests that are sent in parallel."""
_NAME: Final = lazy_compile(r"[A-Za-z0-9][A-Za-z0-9_.:@-]{0,252}")
_WARNING: Final = lazy_compile(r'\d{3} \S+ "((?:[^"\\]|\\.)*)"')


class ServedKind(Record):
    """Where the objects of a kind are."""

    prefix: str
    plural: str
    is_namespaced: bool

    def path(self, namespace: str, name: str | None = None) -> str | None:
        """Return the path of an object, or of its collection; None if a name is not valid."""
        scope = ("namespaces", namespace) if self.is_namespaced else ()
        parts = *scope, self.plural, *(() if name is None else (name,))
        if not all(_NAME.fullmatch(part) for part in parts):
            return None
        return "/".join((self.prefix, *(quote(part, safe=":@") for part in parts)))


def core_kind(kind: str) -> ServedKind:
    """Return the place of pods, claims, Secrets or ConfigMaps."""
    return ServedKind("/api/v1", f"{kind.lower()}s", is_namespaced=True)


def kinds_in(cluster: ClusterConnection, api_version: str) -> dict[str, ServedKind] | None:
    """Return the kinds of an API version; None if that is unknown, or another server has them.

    An aggregated API server may ignore dryRun. Subresources are left out.
    """
    group, _, version = api_version.rpartition("/")
    if not all(_NAME.fullmatch(part) for part in (version, *filter(None, [group]))):
        return None
    prefix = f"/apis/{api_version}" if group else f"/api/{version}"
    reply = get(cluster, prefix)
    if not reply.succeeds:
        return {} if reply.status == HTTPStatus.NOT_FOUND else None
    listed = value_at(reply.value, "resources")
    resources = [e for e in listed or () if isinstance(e, dict) and "/" not in str(e.get("name"))]
    is_built_in = any(served == api_version for served, _ in served_kinds())
    if not (is_built_in or _is_local(cluster, f"{version}.{group}", resources)):
        return None
    return {
        str(each.get("kind")): ServedKind(prefix, str(each["name"]), bool(each.get("namespaced")))
        for each in resources
    }


def _is_local(cluster: ClusterConnection, name: str, resources: list[dict[str, Any]]) -> bool:
    """Without the right to read APIServices, only a definition's storage hash shows it."""
    service = get(cluster, f"/apis/apiregistration.k8s.io/v1/apiservices/{name}")
    if service.succeeds:
        return not value_at(service.value, "spec.service")
    return all(each.get("storageVersionHash") for each in resources)


def get(cluster: ClusterConnection, path: str) -> Reply:
    """Read one object. Raises KschedxError if the server is not trusted, or refuses the login."""
    return _reply(lambda: cluster.get(path))


def send(
    cluster: ClusterConnection,
    method: Literal["POST", "PUT", "PATCH"],
    path: str,
    body: tuple[str, Any],
    query: Mapping[str, str],
) -> Reply:
    """Send a dry run. `body` is its type and its value. Raises like `get`."""
    content = body[0], msgspec.json.encode(body[1])
    return _reply(lambda: cluster.dry_run(method, path, content, query))


def read_keys(
    cluster: ClusterConnection, kind: str, namespace: str, name: str
) -> frozenset[str] | bool:
    """Return the keys of a Secret or a ConfigMap; False if it is absent, True if it may exist."""
    path = core_kind(kind).path(namespace, name)
    reply = get(cluster, path) if path else Reply(0)
    if reply.succeeds:
        return frozenset(keys_in(reply.value))
    return reply.status != HTTPStatus.NOT_FOUND


def _reply(request: Callable[[], HttpResponse]) -> Reply:
    try:
        response = request()
        body = b"".join((response.body, *response.more))
    except NoAnswerError as error:
        return Reply(0, "it did not answer in time" if error.timed_out else "it did not answer")
    try:
        value = msgspec.json.decode(body)
    except (msgspec.DecodeError, RecursionError):
        value = None
    stated = (text for key, text in response.headers.items() if key.lower() == "warning")
    warnings = (re.sub(r"\\(.)", r"\1", each) for text in stated for each in _WARNING.findall(text))
    reply = Reply(response.status, value=value, warnings=tuple(warnings))
    if reply.succeeds:
        return reply if isinstance(value, dict) else Reply(0, "its answer cannot be read")
    if value_at(value, "kind") != "Status":  # the page of a proxy is no refusal
        is_absent = response.status == HTTPStatus.NOT_FOUND and body.startswith(b"404 page not")
        return Reply(response.status if is_absent else 0, f"the HTTP status is {response.status}")
    return replace(reply, message=str(value.get("message")), value=None)
