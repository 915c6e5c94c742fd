"""A stand-in for an API server that also gives single objects, and answers dry runs."""

import json
from typing import NamedTuple

from kschedx.input.live.client import HttpResponse
from kschedx.model.api.served_kinds import is_namespaced, served_kinds
from tests.cli.named_server import Server
from tests.input.live.listing_server import ACCESS_REVIEWS, LIST, plural_of


class Sent(NamedTuple):
    """A dry run."""

    is_apply: bool
    query: dict
    body: dict


def _response(status, body):
    return HttpResponse(status, {}, json.dumps(body).encode())


class JudgingServer(Server):
    """`refusals` has a status and a message by plural. Other writes are accepted.

    `denied` has what the user may not do, such as "patch secrets". "*" stands for all writes.
    """

    def __init__(self, items, refusals, denied=()):
        super().__init__(items)
        self._denied = denied
        self._refusals, self.sent = refusals, {}

    def get(self, path, **options):
        if kinds := [kind for version, kind in served_kinds() if path.endswith(f"/{version}")]:
            listed = [
                {"kind": kind, "name": plural_of({"kind": kind}), "namespaced": is_namespaced(kind)}
                for kind in kinds
            ]
            return _response(200, {"kind": "APIResourceList", "resources": listed})
        collection, _, name = path.rpartition("/")
        if "?" in path or not (found := LIST.fullmatch(collection)) or found[3] == "namespaces":
            return super().get(path, **options)
        self.asked.append(path)
        for item in self._items:
            if (plural_of(item), item["metadata"]["name"]) == (found[3], name):
                return _response(200, item)
        return _response(404, {"kind": "Status", "message": "not found"})

    def dry_run(self, method, path, body, query):
        if path == ACCESS_REVIEWS:
            asked = json.loads(body[1])["spec"]["resourceAttributes"]
            resource = "/".join(filter(None, (asked["resource"], asked["subresource"])))
            is_denied = f"{asked['verb']} {resource}" in self._denied or (
                "*" in self._denied and asked["verb"] != "get"
            )
            return _response(201, {"status": {"allowed": not is_denied}})
        plural = path.split("/")[-1 if method == "POST" else -2]
        self.sent[plural] = Sent("apply-patch" in body[0], dict(query), json.loads(body[1]))
        if plural in self._refusals:
            status, message = self._refusals[plural]
            return _response(status, {"kind": "Status", "message": message})
        stored = json.loads(self.get(path).body) if method == "PATCH" else {}
        return _response(200, stored if "spec" in stored else self.sent[plural].body)
