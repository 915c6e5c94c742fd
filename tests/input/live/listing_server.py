"""An API server in memory that lists plain objects, with field selectors, pages and rights."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any
from urllib.parse import parse_qsl, unquote

from kschedx.base.errors import KschedxError
from kschedx.input.live.client import HttpResponse, NoAnswerError
from kschedx.model.snapshot.kinds import kind_of

Raw = dict[str, Any]
LIST = re.compile(r"/apis?/(?:([^/]+)/)?v\w+/(?:namespaces/([^/]+)/)?(\w+)")
TIMEOUT = "timeout"
NO_LIST = "no list"

ACCESS_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


def failed_response(failure: int | str) -> HttpResponse:
    if failure == TIMEOUT:
        raise NoAnswerError(KschedxError("api-timeout", "no answer in time"), timed_out=True)
    if failure == NO_LIST:
        return HttpResponse(200, {}, b'{"status": "ok"}')
    return HttpResponse(int(failure), {"retry-after": "0"}, b"{}")


def plural_of(item: Raw) -> str:
    if kind := kind_of(item.get("apiVersion", ""), item["kind"]):
        return kind.plural
    if item["kind"].endswith("y"):
        return item["kind"].lower()[:-1] + "ies"
    return item["kind"].lower() + ("es" if item["kind"].endswith("s") else "s")


def matches(item: Raw, selector: str) -> bool:
    field, _, wanted = selector.partition("=")
    value: Any = item
    for key in field.rstrip("!").split("."):
        value = value.get(key, {})
    return not selector or (value == wanted) != field.endswith("!")


def has_label(item: Raw, selector: str) -> bool:
    """Evaluate "!KEY" or "KEY in (A,B)". Any other selector matches all."""
    labels = item["metadata"].get("labels") or {}
    if found := re.fullmatch(r"(\S+) in \((.*)\)", selector):
        return labels.get(found[1]) in found[2].split(",")
    return not (selector.startswith("!") and selector[1:] in labels)


class ListingServer:
    """Records its requests. The short name of a kind is its first three letters."""

    display_name = "context test"

    def __init__(
        self,
        items: Sequence[Raw],
        forbidden: Collection[str] = (),
        *,
        aggregated: bool = True,
        failures: Mapping[tuple[str, str], int | str] | None = None,
    ) -> None:
        """`forbidden` has plurals. Without `aggregated`, discovery names only the groups.

        `failures` has the status of each list that fails, by its group and plural. In place of a
        status, it can have TIMEOUT or NO_LIST.
        """
        self._failures = failures or {}
        self._items, self._forbidden, self._aggregated = items, forbidden, aggregated
        self.asked: list[str] = []

    def get(self, path: str, **options: object) -> HttpResponse:
        self.asked.append(unquote(path))
        place, _, query = path.partition("?")
        if "/secrets" in place or "/configmaps/" in place:  # the role of kschedx allows neither
            return HttpResponse(403, {}, b"{}")
        if not (found := LIST.fullmatch(place)):
            body = self._discovery() if place == "/apis" else {"gitVersion": "v1.35.4"}
            return HttpResponse(200, {}, json.dumps(body).encode())
        (group, namespace, plural), stated = found.groups(""), dict(parse_qsl(query))
        if plural in self._forbidden:
            return HttpResponse(403, {}, b"{}")
        if failure := self._failures.get((group, plural)):
            return failed_response(failure)
        items = [
            item
            for item in self._items
            if (item["apiVersion"].rpartition("/")[0], plural_of(item)) == (group, plural)
            and namespace in ("", item["metadata"].get("namespace", namespace))
            and matches(item, stated.get("fieldSelector", ""))
            and has_label(item, stated.get("labelSelector", ""))
        ]
        start = int(stated.get("continue", 0))
        is_paged = "limit" in stated and "resourceVersion" not in stated
        end = start + int(stated["limit"]) if is_paged else len(items)
        page = {
            "metadata": {"continue": (str(end) if end < len(items) else "")},
            "items": items[start:end],
        }
        return HttpResponse(200, {}, json.dumps(page).encode())

    def dry_run(
        self, method: str, path: str, body: tuple[str, bytes], query: object
    ) -> HttpResponse:
        """Answer a review of the user's rights as for the role of kschedx, which may not write."""
        assert (method, path) == ("POST", ACCESS_REVIEWS)
        verb = json.loads(body[1])["spec"]["resourceAttributes"]["verb"]
        return HttpResponse(201, {}, json.dumps({"status": {"allowed": verb == "get"}}).encode())

    def close(self) -> None:
        """There is no connection to close."""

    def _discovery(self) -> Raw:
        groups: dict[str, Raw] = {"apps": {}}
        for item in (stored for stored in self._items if "/" in stored["apiVersion"]):
            groups.setdefault(item["apiVersion"].partition("/")[0], {})[item["kind"]] = {
                "resource": plural_of(item),
                "responseKind": {"kind": item["kind"]},
                "scope": "Namespaced" if "namespace" in item["metadata"] else "Cluster",
                "shortNames": [plural_of(item)[:3]],
            }
        if not self._aggregated:
            return {
                "groups": [{"name": group, "versions": [{"version": "v1"}]} for group in groups]
            }
        served = dict(item["apiVersion"].partition("/")[::2] for item in self._items)
        versions = (
            (
                name,
                {
                    "version": served.get(name, "v1"),
                    "resources": [*kinds.values()],
                    "freshness": "Current",
                },
            )
            for name, kinds in groups.items()
        )
        return {
            "items": [{"metadata": {"name": n}, "versions": [version]} for n, version in versions]
        }
