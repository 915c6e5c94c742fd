"""The connection to a live cluster: TLS, proxies, and error messages that contain no secrets.

`ClusterConnection` sends single requests to the API server of `target`, the server and user that
were chosen from the kubeconfig. Every request but GET goes through `ClusterConnection.dry_run`, and
so changes nothing.

The official Kubernetes client makes the connections. It loads slowly, so it is imported only when a
connection is needed.
"""

import base64
import math
import os
import ssl
import sys
import tempfile
from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from importlib.util import find_spec, module_from_spec
from itertools import islice
from pathlib import Path
from select import select
from typing import Any, Final, Literal
from urllib.parse import SplitResult, unquote, urlencode, urljoin, urlsplit

lazy import urllib3
lazy from kubernetes.client.configuration import Configuration
lazy from kubernetes.client.rest import RESTClientObject
lazy from urllib3 import BaseHTTPResponse, HTTPHeaderDict, exceptions

from kschedx import __version__
from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.input.files.parts import PART_BYTES
from kschedx.input.live.credentials import Login
from kschedx.input.live.kubeconfig import ClusterEntry, ResolvedContext
from kschedx.input.live.proxies import DEFAULT_PORTS, proxy_for
lazy from kschedx.input.live.deadline import limit_whole_responses

CONNECTIONS: Final = 32
"""The number of list requests that are sent to the API server in parallel.

Most lists are short, so on a distant server their time is that of a round trip.
"""
MAX_ANSWER_BYTES: Final = 2**34
"""Maximum size of one response. It can be large because long responses are streamed."""
_PIECE_BYTES: Final = 64 << 10
"""Size of each read. urllib3 waits for this many compressed bytes before it returns any."""
_MAX_LINE_BYTES: Final = 16 << 20
"""Maximum size of a watch's event. By default, etcd stores no object of more than 1.5 MiB."""
_INHERITED_SECONDS: Final = 2.0
"""How long the first answer may take on connections that have been idle in another process."""
_CONNECT_SECONDS: Final = 10.0
_READ_SECONDS: Final = 60.0
_MAX_REDIRECTS: Final = 10
_SUCCESS: Final = (HTTPStatus.OK, HTTPStatus.CREATED)
_CLOSED_BY_PEER: Final = ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError
_CERTIFICATE_PROBLEM: Final = lazy_compile(r"certificate verify failed: ([^(]*)")
_PEM_BLOCK: Final = lazy_compile(r"-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----")


class HttpResponse(Record):
    """The API server's response to one request."""

    status: int
    headers: Mapping[str, str]
    body: bytes
    remaining_chunks: Iterable[bytes] = ()
    """The rest of a long body, streamed.

    Iterating raises NoAnswerError if the connection breaks.
    """


class Identity(Record):
    """Who sends requests to which server. It has secrets: never print it."""

    server: tuple[ClusterEntry, SplitResult | None]
    """The server and the proxy, which decides what the server's name stands for."""
    certificate: bytes
    headers: tuple[tuple[str, str], ...]

    def __repr__(self) -> str:
        return "Identity(...)"


class NoAnswerError(Exception):
    """Error for a connection that failed or timed out. A retry may succeed."""

    def __init__(self, problem: KschedxError, *, timed_out: bool = False) -> None:
        super().__init__(problem.message)
        self.problem = problem
        """The error to show to the user if all retries fail."""
        self.timed_out = timed_out


class EventStream:
    """The response to a watch. Iterating yields its lines, and raises NoAnswerError at a cut."""

    def __init__(
        self, response: BaseHTTPResponse, error_for: Callable[[Exception], NoAnswerError]
    ) -> None:
        self.status = response.status
        self._response = response
        self._error_for = error_for
        self._unread = b""
        """What has been taken from the connection, and has not yet been handled as a line."""

    def __iter__(self) -> Iterator[bytes]:
        try:
            # Iterating over the response itself would hold lines back until a block is full.
            while piece := self._response.read1(_PIECE_BYTES):
                self._unread += piece
                *lines, rest = self._unread.split(b"\n")
                yield from lines
                self._unread = rest
                if len(rest) > _MAX_LINE_BYTES:
                    break
        except Exception as error:  # Hide any error: its text may contain the request.
            raise self._error_for(error) from None
        if self._unread:
            yield self._unread

    @property
    def has_unread_bytes(self) -> bool:
        """Whether bytes or the end of the connection have arrived. Any thread may ask."""
        try:
            return bool(select([self._response], [], [], 0)[0] or self._unread)
        except OSError, ValueError, AttributeError:  # the reading thread has just closed it
            return True

    def interrupt(self) -> None:
        """Make the reading thread see the end of the connection."""
        with suppress(OSError, ValueError, RuntimeError):  # it has ended already
            self._response.shutdown()

    def close(self) -> None:
        self._response.close()


class ClusterConnection:
    """A connection to an API server. It holds credentials: never print its fields."""

    def __init__(
        self, target: ResolvedContext, login: Login, request_seconds: float | None = None
    ) -> None:
        """Set up the connection. Raises KschedxError for bad credentials, certificates or proxy."""
        self.display_name = target.display_name
        """Name of the cluster in messages, such as "context prod"."""
        self._target = target
        self._login = login
        address = _parse_url(target.cluster_entry.url, ("http", "https"))
        if address is None:
            raise KschedxError(
                "kubeconfig-unusable", f"{self.display_name}: the server's address is not valid"
            )
        self._address = address
        proxy = self._proxy = _proxy(target, address)
        # Phrases for error messages.
        self._server_phrase = (
            f"{self.display_name}: the API server at {_without_user(self._address)}"
        )
        self._via_proxy = f" through the proxy at {_without_user(proxy)}" if proxy else ""
        self._client: Any = _create_client(target, login, proxy)
        self._timeouts = (request_seconds or _CONNECT_SECONDS, request_seconds or _READ_SECONDS)
        """The timeouts for connecting and for the whole response. Infinity means no timeout."""
        self._may_be_silent = False

    def __repr__(self) -> str:
        return f"Cluster({self.display_name})"

    def close(self) -> None:
        self._client.close()

    def identity(self) -> Identity:
        """Return the server and the credentials. Raises KschedxError if there are none."""
        server = self._target.cluster_entry, self._proxy
        return Identity(server, self._login.certificate(), tuple(self._login.headers()))

    def take_over(self, other: ClusterConnection) -> None:
        """Use the open connections of `other`, which saves their handshakes.

        It must have the same server and client certificate.
        """
        self._client = other._client
        self._may_be_silent = True

    def get(
        self, path: str, *, accept: str = "application/json", seconds: float | None = None
    ) -> HttpResponse:
        """Send one GET request.

        If the body exceeds PART_BYTES, the rest is in `HttpResponse.remaining_chunks`.

        `seconds` replaces the connection's timeouts for this request. Raises NoAnswerError if a
        retry may succeed, otherwise KschedxError.
        """
        headers = self._headers(accept)
        url = self._target.cluster_entry.url + path
        if not self._may_be_silent:
            return self._read(self._send_get(url, headers, seconds), headers)
        try:
            return self._read(self._send_get(url, headers, _INHERITED_SECONDS), headers)
        except NoAnswerError:
            self._client.pool_manager.clear()  # so that a retry gets a new connection
            raise
        finally:
            self._may_be_silent = False

    def watch(self, path: str, seconds: float) -> EventStream:
        """Begin a watch, which has to end within `seconds`. Raises the same errors as `get`."""
        headers = self._headers("application/json")
        headers.discard("Accept-Encoding")  # a proxy that compresses would hold events back
        response = self._send_get(self._target.cluster_entry.url + path, headers, seconds)
        if response.status == HTTPStatus.UNAUTHORIZED:
            self._login.invalidate()
        return EventStream(response, self._no_answer_error)

    def dry_run(
        self,
        method: Literal["POST", "PUT", "PATCH"],
        path: str,
        body: tuple[str, bytes],
        query: Mapping[str, str],
    ) -> HttpResponse:
        """Send a write with dryRun=All, without retries. `body` is (content type, content).

        A redirect is not followed, as it could drop the query and so make the write real. Raises
        the same errors as `get`.
        """
        headers = self._headers("application/json")
        content_type, content = body
        headers["Content-Type"] = content_type
        connect, read = (None if seconds == math.inf else seconds for seconds in self._timeouts)
        try:
            response = self._client.pool_manager.request(
                method,
                f"{self._target.cluster_entry.url}{path}?{urlencode({**query, 'dryRun': 'All'})}",
                body=content,
                headers=headers,
                timeout=urllib3.Timeout(connect=connect, read=read),
                preload_content=False,
                redirect=False,
                retries=False,
            )
        except Exception as error:  # Hide any error: its text may contain the request.
            raise self._no_answer_error(error) from None
        return self._read(response, headers)

    def _headers(self, accept: str) -> HTTPHeaderDict:
        headers = urllib3.HTTPHeaderDict({"Accept": accept, "User-Agent": f"kschedx/{__version__}"})
        if not self._target.cluster_entry.disable_compression:
            # Faster even on the same machine: the server sends plain text in many small pieces.
            headers["Accept-Encoding"] = "gzip"
        for name, value in self._login.headers():
            headers.add(name, value)
        return headers

    def _read(self, response: BaseHTTPResponse, headers: HTTPHeaderDict) -> HttpResponse:
        """Read the first block of a response to a request with `headers`, and stream the rest.

        Raises KschedxError if the server has rejected the credentials.
        """
        more = self._blocks(response)
        body = next(more, b"")
        if response.status not in _SUCCESS:
            more.close()
            # Some proxies repeat the request in their error page, so blank the token.
            for secret in headers.getlist("Authorization"):
                body = body.replace(secret.partition(" ")[2].encode(), b"...")
        if response.status == HTTPStatus.UNAUTHORIZED:
            self._login.invalidate()
            raise KschedxError(
                "not-authenticated",
                f"{self.display_name}: the API server does not accept these credentials",
                hint=self._login.hint,
            )
        return HttpResponse(response.status, dict(response.headers), body, more)

    def _send_get(
        self, url: str, headers: HTTPHeaderDict, seconds: float | None
    ) -> BaseHTTPResponse:
        """Send a GET request and return the response, following redirects on the same server."""
        timeout = seconds or (None if math.inf in self._timeouts else self._timeouts)
        for _ in range(_MAX_REDIRECTS):
            try:
                response: BaseHTTPResponse = self._client.request(
                    "GET", url, headers=headers, _request_timeout=timeout
                ).response
                location = response.get_redirect_location()
                if not location:
                    return response
                response.close()
                url = urljoin(url, location)
            except Exception as error:  # Hide any error: its text may contain the request.
                raise self._no_answer_error(error) from None
            if not self._is_same_server(url):
                raise KschedxError(
                    "api-failed",
                    f"{self._server_phrase} redirects to another server, which gets no credentials",
                    hint="name that server in the kubeconfig, or log in to the gateway before it",
                )
        raise KschedxError("api-failed", f"{self._server_phrase} redirects without end")

    def _is_same_server(self, url: str) -> bool:
        """Return whether the URL points to the same API server.

        The scheme and host must match. The port must match too, unless the server's TLS certificate
        is verified.
        """
        origin = self._address
        other = _parse_url(url, (self._address.scheme,))
        if other is None or other.hostname != origin.hostname:
            return False
        is_verified = (
            origin.scheme == "https" and not self._target.cluster_entry.insecure_skip_tls_verify
        )
        return is_verified or _port(other) == _port(origin)

    def _blocks(self, response: BaseHTTPResponse) -> Generator[bytes]:
        """Yield the decompressed body in blocks.

        Raises NoAnswerError if the connection breaks, or KschedxError if the body is too large.
        """
        size = 0
        pieces = iter(partial(response.read, _PIECE_BYTES), b"")  # faster than stream()
        try:
            while block := b"".join(islice(pieces, PART_BYTES // _PIECE_BYTES)):
                yield block
                size += len(block)
                if size > MAX_ANSWER_BYTES:
                    raise KschedxError(
                        "api-unusable", f"{self._server_phrase} sent more than 16 GiB in one answer"
                    )
        except KschedxError, GeneratorExit:
            response.close()
            raise
        except Exception as error:  # Hide any error: its text may contain the request.
            raise self._no_answer_error(error) from None

    def _no_answer_error(self, error: Exception) -> NoAnswerError:
        """Convert a connection error to a NoAnswerError whose message is safe to show.

        The original message is never used, because it may contain the request's credentials. If the
        certificate is not trusted, an exception is raised instead, because a retry would not help.
        """
        tls_error = next(
            (cause for cause in _exception_chain(error) if isinstance(cause, exceptions.SSLError)),
            None,
        )
        # A busy server or a load balancer may close a connection in the middle of its handshake.
        was_closed = any(isinstance(cause, _CLOSED_BY_PEER) for cause in _exception_chain(error))
        if tls_error is not None and not was_closed:
            match = _CERTIFICATE_PROBLEM.search(str(tls_error))
            problem = match[1].strip() if match else "the TLS handshake failed"
            not_trusted = KschedxError(
                "not-trusted",
                f"{self._server_phrase}{self._via_proxy} is not trusted: {problem}",
                hint="check certificate-authority in the kubeconfig",
            )
            if match:
                raise not_trusted from None
            return NoAnswerError(not_trusted)
        if isinstance(error, exceptions.ReadTimeoutError):
            _, read_seconds = self._timeouts
            timeout = KschedxError(
                "api-timeout",
                f"{self._server_phrase} did not answer within {read_seconds:g} s",
                hint="--request-timeout 5m waits longer",
            )
            return NoAnswerError(timeout, timed_out=True)
        # In urllib3, NewConnectionError is a subclass of ConnectTimeoutError.
        refused = isinstance(error, exceptions.NewConnectionError)
        return NoAnswerError(
            KschedxError(
                "api-unreachable",
                f"{self._server_phrase} cannot be reached{self._via_proxy}: "
                f"{_describe_failure(tls_error or error)}",
                hint="-f FILE reads a snapshot instead",
            ),
            timed_out=isinstance(error, exceptions.ConnectTimeoutError) and not refused,
        )


def _exception_chain(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception, and then the exceptions that caused it."""
    while error is not None:
        yield error
        error = error.__cause__ or error.__context__


def _parse_url(url: str, schemes: Collection[str]) -> SplitResult | None:
    """Parse a URL with one of these schemes, or return None if it is invalid.

    Error messages must not quote the URL, because it may contain a password.
    """
    try:
        address = urlsplit(url)
        valid = address.port != 0 and address.hostname and address.scheme in schemes
    except ValueError:
        return None
    return address if valid else None


def _port(address: SplitResult) -> int:
    return address.port or DEFAULT_PORTS[address.scheme]


def _without_user(address: SplitResult) -> str:
    """Format a URL as scheme, host and port, without its user and password."""
    return f"{address.scheme}://{address.netloc.rpartition('@')[2]}"


def _describe_failure(error: Exception) -> str:
    """Return a phrase that says why a connection failed, without quoting the error's own text."""
    if isinstance(error, exceptions.NameResolutionError):
        return "unknown host name"
    if isinstance(error, exceptions.NewConnectionError):
        reasons = (getattr(inner, "strerror", None) for inner in _exception_chain(error))
        return next(filter(None, reasons), "no connection").lower()
    causes = (
        (exceptions.ConnectTimeoutError, "connection timed out"),
        (exceptions.ProxyError, "the proxy refuses the connection"),
        (exceptions.LocationValueError, "invalid address"),
        (exceptions.HTTPError, "connection lost"),
        (OSError, "connection lost"),
    )
    known = (cause for kind, cause in causes if isinstance(error, kind))
    return next(known, f"the request failed ({type(error).__name__})")


def _proxy(target: ResolvedContext, server: SplitResult) -> SplitResult | None:
    """Return the proxy to use for the server, if any. Raises KschedxError if it is invalid."""
    url = target.cluster_entry.proxy_url or proxy_for(server, os.environ)
    proxy = _parse_url(url, DEFAULT_PORTS)
    if url and proxy is None:
        raise _invalid_proxy_error(target)
    return proxy


def _invalid_proxy_error(target: ResolvedContext) -> KschedxError:
    return KschedxError(
        "proxy-unusable",
        f"{target.display_name}: the address of the proxy is not valid",
        hint="check proxy-url and $HTTPS_PROXY: the scheme can be http, https or socks5",
    )


def _create_client(
    target: ResolvedContext, login: Login, proxy: SplitResult | None
) -> RESTClientObject:
    """Create the HTTP client for the server. Raises KschedxError."""
    context = _tls_context(target, login)
    for package in ("kubernetes", "kubernetes.client", "kubernetes.utils"):
        _skip_package_imports(package)
    urllib3.disable_warnings()
    settings: Any = Configuration(
        host=target.cluster_entry.url, proxy="", no_proxy="", retries=False
    )
    settings.verify_ssl = not target.cluster_entry.insecure_skip_tls_verify
    settings.tls_server_name = target.cluster_entry.tls_server_name
    settings.connection_pool_maxsize = CONNECTIONS
    if proxy is not None and proxy.scheme.startswith("socks"):
        # As in Go, the proxy looks up the server's name.
        settings.proxy = f"{proxy.scheme}://{proxy.netloc}".replace("socks5:", "socks5h:", 1)
    elif proxy is not None:
        settings.proxy = _without_user(proxy)
        if proxy.username is not None:
            user = f"{unquote(proxy.username)}:{unquote(proxy.password or '')}"
            settings.proxy_headers = urllib3.make_headers(proxy_basic_auth=user)
        if proxy.scheme == "https":  # kubectl verifies a proxy with the server's CAs too.
            settings.proxy_ssl_context = _tls_context(target, login)
            settings.proxy_ssl_context.load_default_certs()
    try:
        client = RESTClientObject(settings)
    except ValueError, urllib3.exceptions.HTTPError:
        raise _invalid_proxy_error(target) from None
    # Pass a ready TLS context, because the official client would need the key to stay in a file.
    client.pool_manager.connection_pool_kw["ssl_context"] = context
    limit_whole_responses(client.pool_manager)
    return client


def _skip_package_imports(name: str) -> None:
    """Register a package without running its `__init__`, so that only the used modules are loaded.

    The `__init__` of the official client imports OAuth, WebSockets and more, which takes longer
    than kschedx needs to answer a question.
    """
    if name not in sys.modules and (spec := find_spec(name)) is not None:
        sys.modules[name] = module_from_spec(spec)


def _tls_context(target: ResolvedContext, login: Login) -> ssl.SSLContext:
    """Create the TLS context with the trusted CAs and client certificate. Raises KschedxError."""
    try:
        context = _context_with_cas(target.cluster_entry)
    except OSError, ValueError:
        raise KschedxError(
            "kubeconfig-unusable", f"{target.display_name}: certificate-authority cannot be used"
        ) from None
    certificate = login.certificate()
    if certificate:
        # OpenSSL reads keys from files only, and on Windows only from closed ones.
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder) / "client.pem"
            file.write_bytes(certificate)
            try:
                _load_client_certificate(context, file)
            except OSError, ValueError:
                problem = "the client certificate and its key cannot be used"
                raise KschedxError("no-credentials", f"{target.display_name}: {problem}") from None
    return context


def _load_client_certificate(context: ssl.SSLContext, file: Path) -> None:
    """Load a client certificate and its key, without asking for a password. Raises OSError."""
    try:
        # `str` is a callback that returns an empty password. Without one, OpenSSL would prompt.
        context.load_cert_chain(file, password=str)
    except ssl.SSLError as error:
        if error.reason != "EE_KEY_TOO_SMALL":
            raise
        # Go accepts RSA keys from 1024 bits on, as OpenSSL does at security level 1. Lower
        # the level, but keep the list of ciphers.
        ciphers = ":".join(cipher["name"] for cipher in context.get_ciphers())
        context.set_ciphers(f"{ciphers}:@SECLEVEL=1")
        context.load_cert_chain(file, password=str)


def _context_with_cas(server: ClusterEntry) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # as in Go, the CA need not be a root
    if server.insecure_skip_tls_verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    elif server.certificate_authority_data:
        _trust_bundle(context, base64.b64decode(server.certificate_authority_data))
    elif server.certificate_authority:
        _trust_bundle(context, Path(server.certificate_authority).read_bytes())
    else:
        context.load_default_certs()
    return context


def _trust_bundle(context: ssl.SSLContext, bundle: bytes) -> None:
    """Trust the certificates of a PEM bundle. Raises ValueError if none of them is usable.

    Go skips a broken block, whereas OpenSSL would refuse the whole bundle.
    """
    for block in _PEM_BLOCK.findall(bundle.decode("ascii", errors="ignore")):
        with suppress(ssl.SSLError):
            context.load_verify_locations(cadata=block)
    if not context.cert_store_stats()["x509"]:
        raise ValueError("the bundle has no certificate")
