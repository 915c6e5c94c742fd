"""A TCP proxy on 127.0.0.1 that can lose what a server sends, and cut its connections."""

import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from urllib.parse import urlsplit


class Tunnel:
    def __init__(self, listener: socket.socket, server: str) -> None:
        self.address = f"https://127.0.0.1:{listener.getsockname()[1]}"
        self._listener = listener
        self._port = urlsplit(server).port
        self._open: set[socket.socket] = set()
        self._silent: set[socket.socket] = set()

    def silence(self) -> None:
        """Let the open connections pass nothing on any more. New ones work."""
        self._silent = self._open.copy()

    def cut(self) -> None:
        for connection in self._open.copy():
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def serve(self) -> None:
        with suppress(OSError):  # the listener has been shut down
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._connect, args=(client,), daemon=True).start()

    def _connect(self, client: socket.socket) -> None:
        with (
            suppress(OSError),
            client,
            socket.create_connection(("127.0.0.1", self._port)) as server,
        ):
            self._open |= {client, server}
            upward = threading.Thread(target=self._copy, args=(client, server), daemon=True)
            upward.start()
            self._copy(server, client)
            upward.join()
            self._open -= {client, server}

    def _copy(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while piece := source.recv(65536):
                if source not in self._silent:
                    target.sendall(piece)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


@contextmanager
def tunnel_to(server: str) -> Iterator[Tunnel]:
    with socket.create_server(("127.0.0.1", 0), backlog=128) as listener:
        tunnel = Tunnel(listener, server)
        threading.Thread(target=tunnel.serve, daemon=True).start()
        try:
            yield tunnel
        finally:
            with suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)
            tunnel.cut()
