"""Makes `--request-timeout` a limit for a whole response, as it is in kubectl.

A socket's timeout starts again with every byte, and urllib3 has no other. So a response that
arrives a few bytes at a time would never time out.
"""

import io
import time
from http.client import HTTPResponse
from socket import socket
from typing import Any, Final

_SLACK: Final = 1.1
"""The factor by which a socket's timeout may exceed the time left, to save a call for each read."""


def limit_whole_responses(pool_manager: Any) -> None:
    """Make the read timeout of urllib3's requests end the response, with its headers and body."""
    pool_classes = {}
    for scheme, pool in pool_manager.pool_classes_by_scheme.items():
        connection = type("Connection", (pool.ConnectionCls,), {"response_class": _TimedResponse})
        pool_classes[scheme] = type("Pool", (pool,), {"ConnectionCls": connection})
    pool_manager.pool_classes_by_scheme = pool_classes


class _TimedResponse(HTTPResponse):
    """A response that has to arrive within the timeout that its socket has at the start."""

    def __init__(self, sock: socket, *arguments: Any, **options: Any) -> None:
        super().__init__(sock, *arguments, **options)
        if seconds := sock.gettimeout():
            self.fp = io.BufferedReader(_TimedStream(self.fp.detach(), sock, seconds))


class _TimedStream(io.RawIOBase):
    """The bytes from a socket. Reading raises TimeoutError once `seconds` have passed."""

    def __init__(self, stream: io.RawIOBase, sock: socket, seconds: float) -> None:
        self._stream = stream
        self._socket = sock
        self._socket_seconds = seconds
        self._deadline = time.monotonic() + seconds

    def readable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._stream.fileno()

    def readinto(self, buffer: Any) -> int | None:
        seconds_left = self._deadline - time.monotonic()
        if seconds_left <= 0:
            raise TimeoutError
        if self._socket_seconds > seconds_left * _SLACK:
            self._socket.settimeout(seconds_left)
            self._socket_seconds = seconds_left
        return self._stream.readinto(buffer)

    def close(self) -> None:
        self._stream.close()
        super().close()
