"""The connection to a live cluster: TLS, proxies, and errors in words that hold no secret.

Only GET is ever used. The kubernetes package loads slowly, so it is imported only for proxies.
"""

from __future__ import annotations

import base64
import os
import re
import ssl
import tempfile
from collections.abc import Generator, Iterable, Mapping
from functools import partial
from ipaddress import ip_address
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import SplitResult, unquote, urlsplit
from urllib.request import getproxies

from kschedx import __version__
from kschedx.api.errors import KschedxError
from kschedx.api.record import Record
from kschedx.snapshot.files.parts import PART_BYTES
from kschedx.snapshot.live.credentials import Login
from kschedx.snapshot.live.kubeconfig import Server, Target, User, find_kubeconfig

if TYPE_CHECKING:
    from urllib3 import BaseHTTPResponse, PoolManager

CONNECTIONS: Final = 6
"""The number of lists that are read at the same time."""
MAX_ANSWER_BYTES: Final = 2**34
"""Long answers are not held in memory."""
_PIECE_BYTES: Final = 64 << 10
"""urllib3 waits for this many compressed bytes before it returns any text."""
_CONNECT_SECONDS: Final = 10.0
_READ_SECONDS: Final = 60.0
_SERVICE_ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_CERTIFICATE_PROBLEM: Final = re.compile(r"certificate verify failed: ([^(]*)")
_OK: Final = 200
_HEADERS: Final = {"User-Agent": f"kschedx/{__version__}", "Accept-Encoding": "gzip"}
"""gzip is faster even on the same machine: the server sends plain text in many small pieces."""


class ClusterOptions(Record):
    """The cluster that kubectl's options name; None if an option is not set."""

    context: str | None = None
    kubeconfig: str | None = None
    request_seconds: float | None = None


class Answer(Record):
    """The server's answer to one request."""

    status: int
    headers: Mapping[str, str]
    body: bytes
    more: Iterable[bytes] = ()
    """The rest of a long body while it arrives. Raises NoAnswerError if the connection breaks."""


class NoAnswerError(Exception):
    """The connection failed or timed out; another try may succeed."""

    def __init__(self, problem: KschedxError, *, timed_out: bool = False) -> None:
        super().__init__(problem.message)
        self.problem = problem
        """The error for the user if no other try succeeds."""
        self.timed_out = timed_out


class Cluster:
    """A connection to an API server. It holds credentials: never print its fields."""

    def __init__(self, target: Target, shown: str, request_seconds: float | None = None) -> None:
        """Raises KschedxError if the credentials, the certificates or the proxy cannot be used."""
        import urllib3

        self._url = _url(target.server)
        address = _address(self._url, shown)
        self._server = f"{shown}: the API server at {address.scheme}://{_without_user(address)}"
        if address.scheme != "https":  # like kubectl, tell nobody who could listen
            target = Target(target.context, target.namespace, target.server, User())
        self._login = Login(target, shown)
        self._pool = _pool(target.server, _tls(target.server, self._login, shown), shown)
        self._timeout = urllib3.Timeout(
            connect=request_seconds or _CONNECT_SECONDS, read=request_seconds or _READ_SECONDS
        )
        self.shown = shown
        """The cluster in messages, such as "context prod"."""
        self.namespace = target.namespace
        """The namespace of the context, or "default"."""

    def __repr__(self) -> str:
        return f"Cluster({self.shown})"

    def close(self) -> None:
        self._pool.clear()

    def get(
        self, path: str, *, accept: str = "application/json", seconds: float | None = None
    ) -> Answer:
        """One GET request. Of a body longer than PART_BYTES, the rest is in `more`.

        Raises NoAnswerError if another try may succeed, otherwise KschedxError.
        """
        import urllib3

        headers = urllib3.HTTPHeaderDict({"Accept": accept, **_HEADERS})
        for name, value in self._login.headers():
            headers.add(name, value)
        timeout = self._timeout if seconds is None else urllib3.Timeout(total=seconds)
        try:
            response = self._pool.request(
                "GET",
                self._url + path,
                headers=headers,
                timeout=timeout,
                retries=False,
                redirect=False,
                preload_content=False,
            )
        except Exception as error:  # of any type: its text may contain the request
            raise self._no_answer(error) from None
        more = self._blocks(response)
        body = next(more, b"")
        if response.status != _OK:  # some proxies repeat the request in their error page
            more.close()
            for secret in headers.getlist("Authorization"):
                body = body.replace(secret.partition(" ")[2].encode(), b"...")
        return Answer(response.status, dict(response.headers), body, more)

    def _blocks(self, response: BaseHTTPResponse) -> Generator[bytes, None, None]:
        """The unpacked body. Raises NoAnswerError, or KschedxError if it never ends."""
        size = 0
        pieces = iter(partial(response.read, _PIECE_BYTES), b"")  # faster than stream()
        try:
            while block := b"".join(islice(pieces, PART_BYTES // _PIECE_BYTES)):
                yield block
                size += len(block)
                if size > MAX_ANSWER_BYTES:
                    raise KschedxError(
                        "api-unusable", f"{self._server} sent more than 16 GiB in one answer"
                    )
        except (KschedxError, GeneratorExit):
            response.close()
            raise
        except Exception as error:  # of any type: its text may contain the request
            raise self._no_answer(error) from None

    def _no_answer(self, error: Exception) -> NoAnswerError:
        """The one place that puts errors of the connection into words: known ones, never theirs."""
        from urllib3 import exceptions

        if isinstance(error, exceptions.SSLError):
            match = _CERTIFICATE_PROBLEM.search(str(error))
            problem = match[1].strip() if match else "the TLS handshake failed"
            raise KschedxError(
                "not-trusted",
                f"{self._server} is not trusted: {problem}",
                hint="check certificate-authority in the kubeconfig",
            ) from None
        if isinstance(error, exceptions.ReadTimeoutError):
            timeout = KschedxError(
                "api-timeout",
                f"{self._server} did not answer within {self._timeout.read_timeout:g} s",
                hint="--request-timeout 5m waits longer",
            )
            return NoAnswerError(timeout, timed_out=True)
        refused = isinstance(error, exceptions.NewConnectionError)
        return NoAnswerError(
            KschedxError(
                "api-unreachable",
                f"{self._server} cannot be reached: {_cause(error)}",
                hint="-f FILE reads a snapshot instead",
            ),
            timed_out=isinstance(error, exceptions.ConnectTimeoutError) and not refused,
        )


def _url(server: Server) -> str:
    """The address with its scheme, which a kubeconfig may leave out."""
    address = server.server.rstrip("/")
    if "://" in address:
        return address
    secure = server.insecure_skip_tls_verify or server.certificate_authority
    return f"{'https' if secure or server.certificate_authority_data else 'http'}://{address}"


def _address(url: str, shown: str) -> SplitResult:
    """Raises KschedxError, which does not quote it: it may hold a password."""
    try:
        address = urlsplit(url)
        if address.port != 0 and address.hostname:
            return address
    except ValueError:
        pass
    raise KschedxError("kubeconfig-unusable", f"{shown}: the server's address is not valid")


def _cause(error: Exception) -> str:
    from urllib3 import exceptions

    if isinstance(error, exceptions.NameResolutionError):
        return "unknown host name"
    if isinstance(error, exceptions.NewConnectionError):
        inner = error.__cause__ or error.__context__
        return (getattr(inner, "strerror", None) or "no connection").lower()
    if isinstance(error, exceptions.ConnectTimeoutError):
        return "connection timed out"
    if isinstance(error, exceptions.ProxyError):
        return "the proxy refuses the connection"
    if isinstance(error, exceptions.LocationValueError):
        return "invalid address"
    if isinstance(error, exceptions.HTTPError | OSError):
        return "connection lost"
    return f"the request failed ({type(error).__name__})"


def _tls(server: Server, login: Login, shown: str) -> ssl.SSLContext:
    """Whom to trust and which certificate to show. Raises KschedxError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if server.insecure_skip_tls_verify:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        elif server.certificate_authority_data:
            data = base64.b64decode(server.certificate_authority_data)
            context.load_verify_locations(cadata=data.decode())
        elif server.certificate_authority:
            context.load_verify_locations(cafile=server.certificate_authority)
        else:
            context.load_default_certs()
    except (OSError, ValueError):
        raise KschedxError(
            "kubeconfig-unusable", f"{shown}: certificate-authority cannot be used"
        ) from None
    certificate = login.certificate()
    if certificate:
        with tempfile.NamedTemporaryFile() as file:  # OpenSSL reads keys from files only
            file.write(certificate)
            file.flush()
            try:
                context.load_cert_chain(file.name, password=str)  # never ask for a password
            except (OSError, ValueError):
                raise KschedxError(
                    "no-credentials", f"{shown}: the client certificate and its key cannot be used"
                ) from None
    return context


def _pool(server: Server, context: ssl.SSLContext, shown: str) -> PoolManager:
    """The connections, through a proxy if there is one. Raises KschedxError."""
    import urllib3

    urllib3.disable_warnings()
    local = _is_loopback(urlsplit(_url(server)).hostname or "")
    may_use_proxy = server.proxy_url or (getproxies() and not local)
    pool = _proxy_pool(server, shown) if may_use_proxy else urllib3.PoolManager()
    pool.connection_pool_kw.update(
        maxsize=CONNECTIONS,
        ssl_context=context,  # keys stay in memory, not in files
        cert_reqs=context.verify_mode,
        server_hostname=server.tls_server_name or None,
    )
    return pool


def _proxy_pool(server: Server, shown: str) -> PoolManager:
    """The official client decides which proxy applies, if any. Raises KschedxError."""
    import urllib3
    from kubernetes.client import ApiClient, Configuration

    problem, hint = "the address of the proxy is not valid", "check proxy-url and $HTTPS_PROXY"
    try:
        configuration: Any = Configuration(host=_url(server))
        if server.proxy_url:
            configuration.proxy, configuration.no_proxy = server.proxy_url, None
        address = urlsplit(configuration.proxy or "")
        if address.username is not None and not address.scheme.startswith("socks"):
            user = f"{unquote(address.username)}:{unquote(address.password or '')}"
            configuration.proxy_headers = urllib3.make_headers(proxy_basic_auth=user)
            configuration.proxy = f"{address.scheme}://{_without_user(address)}"
        pool: PoolManager = ApiClient(configuration).rest_client.pool_manager
    except ImportError:
        problem, hint = "a SOCKS proxy needs the Python package PySocks", "install it with kschedx"
    except (ValueError, urllib3.exceptions.HTTPError):
        pass
    else:
        return pool
    raise KschedxError("proxy-unusable", f"{shown}: {problem}", hint=hint)


def _is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _without_user(address: SplitResult) -> str:
    """Host and port without the user and password before them."""
    return address.netloc.rpartition("@")[2]


def connect(
    options: ClusterOptions = ClusterOptions(),  # noqa: B008 - immutable
) -> Cluster:
    """The cluster that kubectl would use; in a pod, the cluster of its service account.

    Raises KschedxError if there is none or its credentials cannot be used.
    """
    kubeconfig = find_kubeconfig(options.kubeconfig)
    if kubeconfig is not None:
        target = kubeconfig.target(options.context)
        return Cluster(target, f"context {target.context}", options.request_seconds)
    if options.context is not None:
        raise KschedxError("no-kubeconfig", "--context needs a kubeconfig, and there is none")
    return Cluster(_own_cluster(), "this pod's cluster", options.request_seconds)


def context_names(options: ClusterOptions) -> list[str]:
    """The contexts of the kubeconfig, sorted. Raises KschedxError."""
    kubeconfig = find_kubeconfig(options.kubeconfig)
    return [] if kubeconfig is None else kubeconfig.contexts


def _own_cluster() -> Target:
    """The API server of the pod in which this runs. Raises KschedxError outside of one."""
    host = os.environ.get("KUBERNETES_SERVICE_HOST")
    port = os.environ.get("KUBERNETES_SERVICE_PORT")
    if not host or not port:
        raise KschedxError(
            "no-cluster",
            "no kubeconfig, and this is not a pod with a service account",
            hint="-f FILE reads a snapshot, -f example:pending an example; "
            "--kubeconfig PATH names a cluster",
        )
    try:
        namespace = (_SERVICE_ACCOUNT / "namespace").read_text("utf-8").strip()
    except (OSError, UnicodeDecodeError):
        raise KschedxError(
            "no-service-account",
            f"no kubeconfig, and this pod has no service account in {_SERVICE_ACCOUNT}",
            hint="set automountServiceAccountToken: true for the pod",
        ) from None
    server = Server(
        server=f"https://{f'[{host}]' if ':' in host else host}:{port}",
        certificate_authority=str(_SERVICE_ACCOUNT / "ca.crt"),
    )
    return Target(
        "", namespace or "default", server, User(token_file=str(_SERVICE_ACCOUNT / "token"))
    )
