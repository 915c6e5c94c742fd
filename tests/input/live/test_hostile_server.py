"""An API server that a user was talked into: an answer or one sentence, whatever it sends."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from kschedx.cli.main import run
from kschedx.input.live import retries
from tests.input.live.tls_server import Handler, Reply, tls_server, write_kubeconfig

ESCAPES = "\x1b]0;x\x07 ::add-mask::x ##vso[a]b\r\n"


def answering(
    lists: object = None, *, status: int = 200, version: object = "v1.35.4", **headers: str
) -> Reply:
    """Answers every list in this way."""
    body = lists if isinstance(lists, bytes) else json.dumps(lists or {"items": []}).encode()

    def reply(handler: Handler) -> None:
        if handler.path == "/version":
            handler.answer(200, json.dumps({"gitVersion": version}).encode(), **headers)
        else:
            handler.answer(status, body, **headers)

    return reply


def raw(content: bytes) -> Reply:
    def reply(handler: Handler) -> None:
        handler.wfile.write(content)
        handler.close_connection = True

    return reply


POD: dict[str, Any] = {
    "metadata": {"name": ESCAPES, "namespace": ESCAPES},
    "status": {"phase": "Pending"},
}
REPLIES: dict[str, tuple[Reply, int]] = {
    "names": (answering({"items": [POD]}), 0),
    "a version": (answering(version=f"v1.35.4{ESCAPES}"), 0),
    "a version of 5,000 digits": (answering(version=f"v1.{'9' * 5000}"), 0),
    "a date that no calendar has": (answering(Date="Fri, 31 Dec 9999 23:59:59 -0500"), 0),
    "an error": (answering({"message": ESCAPES}, status=500), 3),
    "deep nesting": (answering(b'{"items":' + b"[" * 100_000), 3),
    "a token that never ends": (answering({"metadata": {"continue": ESCAPES}, "items": []}), 3),
    "no HTTP": (raw(ESCAPES.encode()), 3),
    "a broken header": (raw(b'HTTP/1.1 200 OK\r\n\x1b[2J: x\r\n\x1b[2J\r\n\r\n{"items":[]}'), 0),
    "what is not compressed": (answering(Content_Encoding="gzip"), 3),
}


@pytest.mark.parametrize(("reply", "status"), REPLIES.values(), ids=REPLIES)
def test_hostile_response_gives_an_answer_or_a_safe_error(
    reply: Reply,
    status: int,
    tmp_path: Path,
    capfd: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(retries, "_delay", lambda *_: 0.0)
    with tls_server(reply) as (address, _):
        trust = {"server": address, "insecure-skip-tls-verify": True}
        path = write_kubeconfig(tmp_path / "config", trust, {"token": "t"})

        assert run(["why", "-v", "--kubeconfig", str(path)]) == status
    printed = "".join(capfd.readouterr())
    assert printed.replace("\n", "").isprintable()
    assert "::add-mask" not in printed
    assert "##vso" not in printed
