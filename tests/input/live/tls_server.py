"""An API server on 127.0.0.1 that answers as a test tells it to, and remembers what it was told."""

from __future__ import annotations

import json
import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

CERTIFICATE = Path(__file__).parents[2] / "fixtures" / "tls" / "localhost.pem"
"""A certificate for 127.0.0.1 and localhost, and its key, which is known to everyone."""


class Handler(BaseHTTPRequestHandler):
    """One request; `reply` is what the test wants to happen."""

    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self.server.requests.append(self)  # type: ignore[attr-defined]
        self.server.reply(self)  # type: ignore[attr-defined]

    def answer(self, status: int, body: bytes, **headers: str) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        pass


class _Quiet(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 128  # as on a real server; the default is 5
    requests: list[Handler]

    def handle_error(self, request: object, client_address: object) -> None:
        pass


Reply = Callable[[Handler], None]


@contextmanager
def tls_server(
    reply: Reply,
    certificate: Path = CERTIFICATE,
    key: Path | None = None,
    handler: type[Handler] = Handler,
) -> Iterator[tuple[str, list[Handler]]]:
    """Its address and the requests so far, while the `with` block runs."""
    server = _Quiet(("127.0.0.1", 0), handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.requests = []
    server.reply = reply  # type: ignore[attr-defined]
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    try:
        yield f"https://127.0.0.1:{server.server_address[1]}", server.requests
    finally:
        server.shutdown()
        server.server_close()


def empty_lists(handler: Handler) -> None:
    """A cluster without any objects."""
    body: dict[str, Any] = (
        {"gitVersion": "v1.35.4"} if handler.path == "/version" else {"items": []}
    )
    handler.answer(200, json.dumps(body).encode())


def write_kubeconfig(path: Path, server: dict[str, Any], user: dict[str, Any]) -> Path:
    """A kubeconfig with the one context "test"."""
    config = {
        "clusters": [{"name": "c", "cluster": server}],
        "users": [{"name": "u", "user": user}],
        "contexts": [{"name": "test", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "test",
    }
    path.write_text(json.dumps(config))
    return path
