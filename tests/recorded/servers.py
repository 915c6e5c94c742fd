"""Asks about a recorded change on an API server in memory."""

import json
import re
from contextlib import contextmanager
from unittest import mock

from kschedx.input.live.client import HttpResponse
from tests.input.live.listing_server import ListingServer


@contextmanager
def connected(server, folder, namespace="default"):
    """Yield the options with which kschedx talks to this server, without pauses between tries."""
    config = {
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "namespace": namespace}}],
        "clusters": [{"name": "test", "cluster": {"server": "http://127.0.0.1:1"}}],
    }
    (file := folder / "kubeconfig").write_text(json.dumps(config))
    with (
        mock.patch("kschedx.input.live.access.ClusterAccess.connect", return_value=server),
        mock.patch("kschedx.input.live.retries._delay", return_value=0),
    ):
        yield "--kubeconfig", str(file)


def ask_server(change, server, *options, words=None, namespace="default"):
    with change.folder() as folder, connected(server, folder, namespace) as source:
        return change.ask_here(*source, *options, words=words)


class ConfigServer(ListingServer):
    """Also tells which ConfigMaps and Secrets exist, as a server does for an administrator."""

    def get(self, path, **options):
        asked = re.fullmatch(
            r"/api/v1/namespaces/([^/]+)/(configmap|secret)s/?(.*)\?includeObject=None", path
        )
        if asked is None:
            return super().get(path, **options)
        namespace, kind, name = asked.groups()
        rows = [
            {"cells": [metadata["name"]]}
            for item in self._items
            if item["kind"].lower() == kind
            and (metadata := item["metadata"]).get("namespace") == namespace
            if name in ("", metadata["name"])
        ]
        table = json.dumps({"kind": "Table", "rows": rows}).encode()
        return HttpResponse(404 if name and not rows else 200, {}, table)
