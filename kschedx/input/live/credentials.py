"""A user's credentials, from a token, a token file, a certificate or an exec plugin.

`Login` turns the `user` entry of a kubeconfig into the headers and the client certificate for
requests to the API server, as kubectl does. Throughout, `target` is the chosen server with its
user, and `shown` is its name in error messages, such as "context prod".

Upstream: client-go transport/token_source.go (v0.35.4).
Differences: an expired oidc token is not renewed, because the new one would have to be written into
the kubeconfig.
"""

import base64
import math
import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, NoReturn
from urllib.parse import quote

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record
from kschedx.input.live.kubeconfig import ExecConfig, ResolvedContext, User
from kschedx.input.live.kuberc import require_plugin_allowed
from kschedx.input.live.plugin import PluginError, run_plugin

_TOKEN_FILE_SECONDS: Final = 50.0
"""Seconds after which a token file is read again, because the kubelet rotates tokens."""
_NO_EXPIRY: Final = datetime(1, 1, 1, tzinfo=UTC)
"""Go's zero time, which a plugin prints if its credentials do not expire."""
_RENEW_OIDC: Final = "run any kubectl command, such as kubectl get pods: it renews the oidc token"


class Credentials(Record):
    """The credentials that are sent to the API server. Never print them."""

    authorization: str = ""
    """Value of the Authorization header; empty if there is none."""
    certificate: bytes = b""
    """A client certificate and its key as PEM; empty if there is none."""
    expires_at: float = math.inf
    """The Unix time at which the credentials must be read again."""

    def __repr__(self) -> str:
        return "Credentials(...)"


class Login:
    """The credentials of one user, read when needed and again when they expire."""

    def __init__(self, target: ResolvedContext) -> None:
        secure = target.cluster_entry.url.lower().startswith("https:")
        # Like kubectl, send no credentials over plain HTTP, where anyone could read them.
        self._user = target.user if secure else User()
        self._impersonation = target.user
        """The user entry for the Impersonate-* headers, which are sent even over plain HTTP."""
        self._shown = target.display_name
        self._read = _credentials_reader(self._user, target)
        self._lock = threading.Lock()
        self._current: Credentials | None = None
        self._failure: KschedxError | None = None
        provider = self._user.auth_provider
        renewable = provider is not None and "refresh-token" in provider.config
        self.hint = _RENEW_OIDC if renewable else "log in again, as for kubectl"
        """Advice for the user if the server rejects the credentials."""

    def invalidate(self) -> None:
        """Discard the cached credentials, so that the next request reads them again."""
        self._current = None

    def credentials(self) -> Credentials:
        """Return the credentials, refreshed if they have expired.

        Raises KschedxError on failure.
        """
        earlier_failure = self._failure
        with self._lock:
            # The requests that have waited share a failure: a plugin may open a browser each time.
            if self._failure is not None and self._failure is not earlier_failure:
                raise self._failure
            current = self._current
            if current is None or time.time() >= current.expires_at:
                try:
                    current = self._current = self._read()
                except KschedxError as error:
                    self._failure = error
                    raise
            return current

    def certificate(self) -> bytes:
        """Return the client certificate and its key as PEM, or b"". Raises KschedxError."""
        user = self._user
        if not (user.client_certificate or user.client_certificate_data):
            return self.credentials().certificate  # A plugin may supply one.
        # A kubeconfig has each of the two either inline, in base64, or as the path of a file.
        parts = (
            (user.client_certificate_data, user.client_certificate),
            (user.client_key_data, user.client_key),
        )
        try:
            return b"\n".join(
                base64.b64decode(data) if data else Path(path).read_bytes() for data, path in parts
            )
        except OSError, ValueError:
            _raise_no_credentials(self._shown, "the client certificate or its key cannot be read")

    def headers(self) -> list[tuple[str, str]]:
        """Return the authorization and impersonation headers. A header name may be repeated."""
        user = self._impersonation
        headers = [
            ("Authorization", self.credentials().authorization),
            ("Impersonate-User", user.as_),
            ("Impersonate-Uid", user.as_uid),
            *(("Impersonate-Group", group) for group in user.as_groups),
            *(
                (f"Impersonate-Extra-{quote(key, safe='')}", value)
                for key, values in user.as_user_extra.items()
                for value in values
            ),
        ]
        return [(name, value) for name, value in headers if value]


def _credentials_reader(user: User, target: ResolvedContext) -> Callable[[], Credentials]:
    """Return a function that gets the user's credentials.

    A credentials plugin is used only if the user has no token, password or client certificate.
    A token is sent beside a client certificate.
    """
    shown = target.display_name
    if user.token_file:
        return _TokenFile(user.token_file, user.token, shown).read
    if user.token:
        return lambda: Credentials(_bearer_header(user.token, shown))
    if user.username or user.password:
        text = base64.b64encode(f"{user.username}:{user.password}".encode()).decode()
        return lambda: Credentials(f"Basic {text}")
    provider = user.auth_provider
    if provider is not None and provider.name == "oidc" and provider.config.get("id-token"):
        return lambda: Credentials(_bearer_header(provider.config["id-token"], shown))
    if user.client_certificate or user.client_certificate_data:
        return _no_credentials  # `Login.certificate` reads the certificate itself.
    if user.exec is not None:
        plugin = user.exec
        return lambda: _credentials_from_plugin(plugin, target)
    if provider is None:
        return _no_credentials
    if provider.name == "oidc":
        return lambda: _raise_no_credentials(
            shown, "the oidc provider has no id-token", _RENEW_OIDC
        )
    return lambda: _raise_no_credentials(
        shown, f"the auth provider {provider.name} is not supported"
    )


def _no_credentials() -> Credentials:
    return Credentials()


class _TokenFile:
    """A bearer token in a file. If the file becomes unreadable, the last token is used."""

    def __init__(self, path: str, token: str, shown: str) -> None:
        self._path = path
        self._shown = shown
        self._last_token = token

    def read(self) -> Credentials:
        problem = "is empty"
        try:
            self._last_token = Path(self._path).read_text("utf-8").strip() or self._last_token
        except OSError as error:
            problem = f"cannot be read: {(error.strerror or 'unknown error').lower()}"
        except UnicodeDecodeError:
            problem = "is not text"
        if not self._last_token:
            _raise_no_credentials(self._shown, f"the token file {self._path} {problem}")
        return Credentials(
            _bearer_header(self._last_token, self._shown),
            expires_at=time.time() + _TOKEN_FILE_SECONDS,
        )


def _bearer_header(token: str, shown: str) -> str:
    """Return the Authorization header for a token. Raises KschedxError if it cannot be sent."""
    if not (token.isascii() and token.isprintable()):
        _raise_no_credentials(shown, "the token contains characters that a request cannot hold")
    return f"Bearer {token}"


def _raise_no_credentials(shown: str, problem: str, hint: str = "") -> NoReturn:
    raise KschedxError(
        "no-credentials",
        f"{shown}: no credentials: {problem}",
        hint=hint or "check that kubectl works with this context",
    )


def _credentials_from_plugin(plugin: ExecConfig, target: ResolvedContext) -> Credentials:
    """Run a credentials plugin, if the user's kuberc allows it. Raises KschedxError on failure."""
    shown = target.display_name
    try:
        require_plugin_allowed(plugin.command, target.kuberc)
        status = run_plugin(plugin, target.cluster_entry)
    except PluginError as error:
        _raise_no_credentials(
            shown, f"the credentials plugin {Path(plugin.command).name} {error}", error.hint
        )
    expiry = status.expiration_timestamp
    certificate_and_key = f"{status.client_certificate_data or ''}\n{status.client_key_data or ''}"
    return Credentials(
        authorization=_bearer_header(status.token, shown) if status.token else "",
        certificate=certificate_and_key.strip().encode(),
        expires_at=math.inf if expiry is None or expiry == _NO_EXPIRY else expiry.timestamp(),
    )
