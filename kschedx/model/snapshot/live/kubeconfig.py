"""Kubeconfigs, merged and resolved as kubectl does. Errors never quote their credentials.

Upstream: client-go tools/clientcmd/loader.go and client_config.go (v0.35.4).
Differences: without a current context there is no cluster, not localhost:8080.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Struct
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.files.sources import in_utf_8
from kschedx.model.snapshot.files.yaml_values import documents

_DEFAULT: Final = "~/.kube/config"
_NO_TRUST: Final[dict[str, Any]] = {
    "certificate_authority": "",
    "certificate_authority_data": "",
    "insecure_skip_tls_verify": False,
}
_REPLACES: Final[dict[str, dict[str, Any]]] = {
    "server": {"tls_server_name": ""},
    "certificate_authority": _NO_TRUST,
    "insecure_skip_tls_verify": _NO_TRUST,
    "client_certificate": {"client_certificate_data": ""},
    "client_key": {"client_key_data": ""},
    "token": {"token_file": ""},
}
"""The kubeconfig fields that each command-line option clears.

For example, `--token` clears the token file.
"""


class EnvironmentVariable(Struct, frozen=True):
    """An environment variable for a credentials plugin."""

    name: str = ""
    value: str = ""


class ExecConfig(Struct, frozen=True):
    """The `exec` field of a user: a program that prints credentials."""

    command: str = ""
    args: tuple[str, ...] = ()
    env: tuple[EnvironmentVariable, ...] = ()
    api_version: str = ""
    provide_cluster_info: bool = False
    interactive_mode: str = "IfAvailable"
    install_hint: str = ""


class AuthProvider(Struct, frozen=True):
    """A legacy auth-provider plugin in a kubeconfig. kubectl still supports only oidc."""

    name: str = ""
    config: dict[str, str] = {}


class User(Struct, frozen=True, rename="kebab"):
    """The `user` entry of a kubeconfig. It holds credentials, so never print it."""

    client_certificate: str = ""
    client_certificate_data: str = ""
    client_key: str = ""
    client_key_data: str = ""
    token: str = ""
    token_file: str = msgspec.field(name="tokenFile", default="")
    username: str = ""
    password: str = ""
    exec: ExecConfig | None = None
    auth_provider: AuthProvider | None = None
    as_: str = msgspec.field(name="as", default="")
    as_uid: str = ""
    as_groups: tuple[str, ...] = ()
    as_user_extra: dict[str, tuple[str, ...]] = {}

    def __repr__(self) -> str:
        return "User(...)"


class Extension(Struct, frozen=True):
    """An extension in a kubeconfig's cluster entry, with settings for another program."""

    name: str = ""
    extension: Any = None


class ClusterEntry(Struct, frozen=True, rename="kebab"):
    """The `cluster` entry of a kubeconfig, with the API server's address and TLS settings."""

    server: str = ""
    certificate_authority: str = ""
    certificate_authority_data: str = ""
    insecure_skip_tls_verify: bool = False
    tls_server_name: str = ""
    proxy_url: str = ""
    disable_compression: bool = False
    extensions: tuple[Extension, ...] = ()

    @property
    def url(self) -> str:
        """The server's URL, with the scheme added if the kubeconfig omits it."""
        address = self.server.rstrip("/")
        if "://" in address:
            return address
        trust = self.certificate_authority or self.certificate_authority_data
        return f"{'https' if trust or self.insecure_skip_tls_verify else 'http'}://{address}"

    def __repr__(self) -> str:
        """Hide all fields, because the URLs may contain a password."""
        return "Server(...)"


class _Context(Struct, frozen=True):
    cluster: str = ""
    user: str = ""
    namespace: str = ""


class _NamedServer(Struct, frozen=True):
    name: str = ""
    cluster: ClusterEntry = ClusterEntry()


class _NamedUser(Struct, frozen=True):
    name: str = ""
    user: User = User()


class _NamedContext(Struct, frozen=True):
    name: str = ""
    context: _Context = _Context()


class _File(Struct, frozen=True, rename="kebab"):
    clusters: tuple[_NamedServer, ...] = ()
    users: tuple[_NamedUser, ...] = ()
    contexts: tuple[_NamedContext, ...] = ()
    current_context: str = ""


class ResolvedContext(Record):
    """A resolved kubeconfig context: its server, user and namespace."""

    context: str
    namespace: str
    server: ClusterEntry
    user: User
    shown: str
    """Name of the cluster in messages, such as "context prod"."""
    entries: tuple[tuple[str, str], ...] = ()
    """The names of the "cluster", "user" and "context" that stand for the server, by these keys."""
    kuberc: str = ""
    """The file of --kuberc, which may forbid the user's credentials plugin."""


class Overrides(Record):
    """Values from options such as --server and --token, which override the kubeconfig."""

    cluster: str = ""
    user_name: str = ""
    server: ClusterEntry = ClusterEntry()
    user: User = User()
    kuberc: str = ""

    def apply_to(self, target: ResolvedContext) -> ResolvedContext:
        """Return the context `target` with these overrides applied.

        Fields that conflict with an override are cleared. For example, `--token` clears the token
        file.
        """
        server = _set_fields(self.server)
        user = _set_fields(self.user)
        for fields in (server, user):
            for name in fields.keys() & _REPLACES:
                fields.update(_REPLACES[name] | fields)
        return replace(
            target,
            server=replace(target.server, **server),
            user=replace(target.user, **user),
            kuberc=self.kuberc,
        )


_NO_OVERRIDES: Final = Overrides()


def _set_fields(item: Struct) -> dict[str, Any]:
    return {name: value for name, value in msgspec.structs.asdict(item).items() if value}


T = TypeVar("T")


class Kubeconfig:
    """Several kubeconfig files, merged into one.

    If several files define the same cluster, user or context, the first file wins. The same applies
    to the current context.
    """

    def __init__(self, paths: Sequence[Path]) -> None:
        files = [_read(path) for path in paths]
        self._shown = os.pathsep.join(map(str, paths)) or "no kubeconfig"
        self._servers = _first(
            (cluster.name, cluster.cluster) for file in files for cluster in file.clusters
        )
        self._users = _first((user.name, user.user) for file in files for user in file.users)
        self._contexts = _first(
            (context.name, context.context) for file in files for context in file.contexts
        )
        self.current = next((f.current_context for f in files if f.current_context), "")

    @property
    def contexts(self) -> list[str]:
        """The names of all contexts, sorted."""
        return sorted(self._contexts)

    def target(
        self,
        context: str | None,
        overrides: Overrides = _NO_OVERRIDES,
        default_namespace: str = DEFAULT_NAMESPACE,
    ) -> ResolvedContext:
        """Resolve this context, or the current one. Raises KschedxError if it cannot be used.

        `default_namespace` is for a context that names no namespace.
        """
        name = context or self.current
        found = self._context(name, needed=not (overrides.cluster or overrides.server.server))
        cluster = overrides.cluster or found.cluster
        user = overrides.user_name or found.user
        if overrides.cluster and cluster not in self._servers:
            raise self._unusable(f"there is no cluster {cluster!r}", "clusters", self._servers)
        # A context may name a user that is not defined, as behind `kubectl proxy`. --user may not.
        if overrides.user_name and user not in self._users:
            raise self._unusable(f"there is no user {user!r}", "users", self._users)
        shown = f"cluster {cluster}" if overrides.cluster else f"context {name}"
        entries = (("cluster", cluster), ("user", user), ("context", name))
        target = overrides.apply_to(
            ResolvedContext(
                name,
                found.namespace or default_namespace,
                self._servers.get(cluster, ClusterEntry()),
                self._users.get(user, User()) if user else User(),
                "the cluster of --server" if overrides.server.server else shown,
                () if overrides.server.server else entries[: 2 if overrides.cluster else 3],
            )
        )
        if not target.server.server:
            problem = f"{shown} names no cluster with a server"
            raise self._unusable(problem, "clusters", self._servers)
        return target

    def _context(self, name: str, *, needed: bool) -> _Context:
        available = f"contexts: {', '.join(self.contexts) or 'none'}"
        if not name and needed:
            raise KschedxError(
                "no-context",
                f"{self._shown}: no current context",
                hint=f"use --context NAME; {available}",
            )
        if name and name not in self._contexts:
            raise KschedxError(
                "no-such-context", f"{self._shown}: there is no context {name!r}", hint=available
            )
        return self._contexts[name] if name else _Context()

    def _unusable(self, problem: str, noun: str, names: Iterable[str]) -> KschedxError:
        hint = f"{noun}: {', '.join(sorted(names)) or 'none'}"
        return KschedxError("kubeconfig-unusable", f"{self._shown}: {problem}", hint=hint)


def find_kubeconfig(named: str | None) -> Kubeconfig | None:
    """Load the named kubeconfig, or else those in $KUBECONFIG, or else ~/.kube/config.

    Returns None if there is none. Raises KschedxError if the named file is missing or a file is not
    valid.
    """
    if named:
        if not Path(named).expanduser().exists():
            raise KschedxError("no-kubeconfig", f"{named}: no such kubeconfig")
        return Kubeconfig([Path(named).expanduser()])
    listed = os.environ.get("KUBECONFIG") or _DEFAULT
    paths = [Path(part).expanduser() for part in listed.split(os.pathsep) if part]
    found = [path for path in paths if path.exists()]
    return Kubeconfig(found) if found else None


def _first(entries: Iterable[tuple[str, T]]) -> dict[str, T]:
    by_name: dict[str, T] = {}
    for name, entry in entries:
        by_name.setdefault(name, entry)
    return by_name


def _read(path: Path) -> _File:
    """Read one kubeconfig file. Raises KschedxError if it cannot be read.

    The error leaves out the parser's message, which may quote a password.
    """
    try:
        text = in_utf_8(path.read_bytes(), str(path)).decode()
        parts = [part.value for part in documents(text, str(path))]
        content = parts[0] if parts else None
        file = convert({} if content is None else content, _File)
    except OSError as error:
        raise _invalid(path, (error.strerror or "cannot be read").lower()) from None
    except WrongTypeError as error:
        raise _invalid(path, str(error)) from None
    except (KschedxError, UnicodeDecodeError):
        raise _invalid(path, "not YAML") from None
    return _resolve_paths(file, path.absolute().parent)


def _invalid(path: Path, problem: str) -> KschedxError:
    return KschedxError(
        "kubeconfig-unusable",
        f"{path}: invalid kubeconfig: {problem}",
        hint="kubectl config view shows it without secrets",
    )


def _resolve_paths(file: _File, folder: Path) -> _File:
    """Return the kubeconfig with its relative paths resolved against `folder`."""

    def paths(item: Any, *fields: str) -> Any:
        named = {field: getattr(item, field) for field in fields}
        absolute = {field: str(folder / path) for field, path in named.items() if path}
        return replace(item, **absolute)

    def user(item: User) -> User:
        plugin = item.exec
        if plugin is not None and Path(plugin.command).name != plugin.command:
            item = replace(item, exec=paths(plugin, "command"))
        return paths(item, "client_certificate", "client_key", "token_file")  # type: ignore[no-any-return]

    return replace(
        file,
        clusters=tuple(
            _NamedServer(item.name, paths(item.cluster, "certificate_authority"))
            for item in file.clusters
        ),
        users=tuple(_NamedUser(item.name, user(item.user)) for item in file.users),
    )
