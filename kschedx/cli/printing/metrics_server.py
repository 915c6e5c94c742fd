"""The HTTP server that publishes the metrics of `kschedx watch`.

Prometheus scrapes /metrics from it. Any other path gets a 404.
"""

import socket
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import TCPServer

from kschedx.base.errors import KschedxError
from kschedx.output.render.prometheus import CONTENT_TYPE


class MetricsServer(ThreadingHTTPServer):
    """An HTTP server that serves /metrics from background threads."""

    daemon_threads = True

    def __init__(self, address: str, port: int, metrics: Callable[[], str]) -> None:
        """Bind the server to the address. Raises KschedxError if that fails.

        `metrics` is called for each scrape, and returns the text of the response.
        """
        self.metrics = metrics
        self.address_family = socket.AF_INET6 if ":" in address else socket.AF_INET
        try:
            super().__init__((address, port), _Handler)
        except OSError as error:
            raise KschedxError(
                "cannot-listen",
                f"cannot listen on {address}, port {port}: {error.strerror or error}",
                hint="choose another port with --port, or 0 for any",
            ) from None

    def server_bind(self) -> None:
        # Skip the method of HTTPServer, which also makes a reverse DNS lookup of the address.
        TCPServer.server_bind(self)

    def start(self) -> None:
        """Start serving in a background thread. Requests that arrive before this call wait."""
        threading.Thread(target=self.serve_forever, daemon=True).start()

    @property
    def url(self) -> str:
        address, port = self.server_address[:2]
        host = f"[{address!s}]" if self.address_family == socket.AF_INET6 else str(address)
        return f"http://{host}:{port}/metrics"


class _Handler(BaseHTTPRequestHandler):
    server: MetricsServer
    timeout = 10  # seconds after which a silent client is disconnected

    def do_GET(self) -> None:
        is_metrics_path = self.path.partition("?")[0] == "/metrics"
        body = (self.server.metrics() if is_metrics_path else "see /metrics\n").encode()
        self.send_response(200 if is_metrics_path else 404)
        self.send_header("Content-Type", CONTENT_TYPE if is_metrics_path else "text/plain")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def version_string(self) -> str:
        return "kschedx"

    def log_message(self, *_: object) -> None:
        """Do not log requests, because stderr is reserved for errors."""
