"""An API server with scripted answers."""

from __future__ import annotations

import json
from collections.abc import Mapping

from kschedx.base.errors import KschedxError
from kschedx.input.live.client import HttpResponse, NoAnswerError


def page(*names: str, token: str = "", left: int = 0) -> HttpResponse:
    metadata = {"continue": token, "remainingItemCount": left} if token else {}
    items = [{"metadata": {"name": name}} for name in names]
    body = {"kind": "NodeList", "apiVersion": "v1", "metadata": metadata, "items": items}
    return HttpResponse(200, {}, json.dumps(body).encode())


def status(
    status: int, message: str = "", headers: Mapping[str, str] | None = None
) -> HttpResponse:
    return HttpResponse(status, headers or {}, json.dumps({"message": message}).encode())


def lost(*, timed_out: bool = False) -> NoAnswerError:
    return NoAnswerError(KschedxError("api-unreachable", "gone"), timed_out=timed_out)


def groups(name: str, version: str = "v1") -> HttpResponse:
    body = {"groups": [{"name": name, "versions": [{"version": version}]}]}
    return HttpResponse(200, {}, json.dumps(body).encode())


class Server:
    """Answers by path, in any order; 404 for any other."""

    display_name = "context test"

    def __init__(self, answers: Mapping[str, HttpResponse]) -> None:
        self._answers = answers
        self.asked: set[str] = set()

    def get(self, path: str, **options: object) -> HttpResponse:
        self.asked.add(path)
        return self._answers.get(path, status(404))
