"""Proxies on 127.0.0.1 that lead every connection to one local port, and remember where to."""

from __future__ import annotations

import selectors
import socket
import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress


class _Tunnel(socketserver.StreamRequestHandler):
    rbufsize = 0
    server: Proxy

    def handle(self) -> None:
        self.server.asked.append(self._socks() if self.rfile.read(1) == b"\5" else self._connect())
        with (
            socket.create_connection(("127.0.0.1", self.server.leads_to)) as onward,
            selectors.DefaultSelector() as waiting,
        ):
            waiting.register(self.connection, selectors.EVENT_READ, onward)
            waiting.register(onward, selectors.EVENT_READ, self.connection)
            while True:
                for key, _ in waiting.select():
                    data = key.fileobj.recv(1 << 16)  # type: ignore[union-attr]
                    if not data:
                        return
                    key.data.sendall(data)

    def _connect(self) -> str:
        """The host that the client asks for."""
        host = self.rfile.readline().split()[1].decode().rpartition(":")[0]
        while self.rfile.readline().strip():
            pass
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        return host

    def _socks(self) -> str:
        """The same after RFC 1928, with the user and password of RFC 1929 before it."""
        user = ""
        if 2 in self._field():
            self.wfile.write(b"\5\2")
            self.rfile.read(1)
            user = f"{self._field().decode()}:{self._field().decode()}@"
            self.wfile.write(b"\1\0")
        else:
            self.wfile.write(b"\5\0")
        is_name = self.rfile.read(4)[3] == 3
        host = self._field().decode() if is_name else socket.inet_ntoa(self.rfile.read(4))
        self.rfile.read(2)
        self.wfile.write(b"\5\0\0\1" + bytes(6))
        return user + host

    def _field(self) -> bytes:
        return self.rfile.read(self.rfile.read(1)[0])


class Proxy(socketserver.ThreadingTCPServer):
    """Speaks HTTP and SOCKS 5."""

    daemon_threads = True
    request_queue_size = 50

    def __init__(self, leads_to: int) -> None:
        super().__init__(("127.0.0.1", 0), _Tunnel)
        self.leads_to = leads_to
        self.asked: list[str] = []
        self.address = f"127.0.0.1:{self.server_address[1]}"

    def handle_error(self, request: object, client_address: object) -> None:
        pass


@contextmanager
def proxy(leads_to: int, tls: ssl.SSLContext | None = None) -> Iterator[Proxy]:
    with Proxy(leads_to) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            with suppress(OSError):
                server.shutdown()
