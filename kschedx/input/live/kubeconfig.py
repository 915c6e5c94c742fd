"""Kubeconfigs, merged and resolved as kubectl does. Errors never quote their credentials.

This module decides which API server to talk to, and as which user. `find_kubeconfig` loads the
files. `Kubeconfig.target` then picks a context and applies options such as --server and --token.

Upstream: client-go tools/clientcmd/loader.go and client_config.go (v0.35.4).
Differences: without a current context there is no cluster, not localhost:8080.
"""

import os
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.input.files.sources import to_utf_8
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.meta import DEFAULT_NAMESPACE
from kschedx.model.api.struct import Struct
from kschedx.model.snapshot.yaml_values import documents

_DEFAULT_PATH: Final = "~/.kube/config"
_EMPTY_TLS_FIELDS: Final[dict[str, Any]] = {
    "certificate_authority": "",
    "certificate_authority_data": "",
    "insecure_skip_tls_verify": False,
}
"""Empty values for all fields that say how to verify the server's certificate."""
_FIELDS_CLEARED_BY: Final[frozendict[str, dict[str, Any]]] = frozendict() | {
    "server": {"tls_server_name": ""},
    "certificate_authority": _EMPTY_TLS_FIELDS,
    "insecure_skip_tls_verify": _EMPTY_TLS_FIELDS,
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
        authority = self.certificate_authority or self.certificate_authority_data
        scheme = "https" if authority or self.insecure_skip_tls_verify else "http"
        return f"{scheme}://{address}"

    def __repr__(self) -> str:
        """Hide all fields, because the URLs may contain a password."""
        return "Server(...)"


class _Context(Struct, frozen=True):
    cluster: str = ""
    user: str = ""
    namespace: str = ""


class _NamedCluster(Struct, frozen=True):
    name: str = ""
    cluster: ClusterEntry = ClusterEntry()


class _NamedUser(Struct, frozen=True):
    name: str = ""
    user: User = User()


class _NamedContext(Struct, frozen=True):
    name: str = ""
    context: _Context = _Context()


class _File(Struct, frozen=True, rename="kebab"):
    clusters: tuple[_NamedCluster, ...] = ()
    users: tuple[_NamedUser, ...] = ()
    contexts: tuple[_NamedContext, ...] = ()
    current_context: str = ""


class ResolvedContext(Record):
    """A resolved kubeconfig context: its server, user and namespace."""

    context: str
    namespace: str
    cluster_entry: ClusterEntry
    user: User
    display_name: str
    """Name of the cluster in messages, such as "context prod"."""
    entry_names: tuple[tuple[str, str], ...] = ()
    """The names of the kubeconfig entries that identify the server, such as ("cluster", "prod").

    The keys are "cluster", "user" and "context". With --cluster the context is left out, because it
    may be that of another cluster. With --server there are no entries.
    """
    kuberc: str = ""
    """The file of --kuberc, which may forbid the user's credentials plugin."""


class Overrides(Record):
    """Values from options such as --server and --token, which override the kubeconfig."""

    cluster: str = ""
    user_name: str = ""
    cluster_entry: ClusterEntry = ClusterEntry()
    user: User = User()
    kuberc: str = ""

    def apply_to(self, target: ResolvedContext) -> ResolvedContext:
        """Return the context `target` with these overrides applied.

        Fields that conflict with an override are cleared. For example, `--token` clears the token
        file.
        """
        server_changes = _non_empty_fields(self.cluster_entry)
        user_changes = _non_empty_fields(self.user)
        for changes in (server_changes, user_changes):
            for name in changes.keys() & _FIELDS_CLEARED_BY:
                # A field that an option sets is never cleared by another option.
                changes.update(_FIELDS_CLEARED_BY[name] | changes)
        return replace(
            target,
            cluster_entry=replace(target.cluster_entry, **server_changes),
            user=replace(target.user, **user_changes),
            kuberc=self.kuberc,
        )


_NO_OVERRIDES: Final = Overrides()


def _non_empty_fields(item: Struct) -> dict[str, Any]:
    return {name: value for name, value in msgspec.structs.asdict(item).items() if value}


class Kubeconfig:
    """Several kubeconfig files, merged into one.

    If several files define the same cluster, user or context, the first file wins. The same applies
    to the current context.
    """

    def __init__(self, paths: Sequence[Path]) -> None:
        files = [_read_file(path) for path in paths]
        self._paths_in_messages = os.pathsep.join(map(str, paths)) or "no kubeconfig"
        self._clusters = _first_by_name(
            (cluster.name, cluster.cluster) for file in files for cluster in file.clusters
        )
        self._users = _first_by_name(
            (user.name, user.user) for file in files for user in file.users
        )
        self._contexts = _first_by_name(
            (context.name, context.context) for file in files for context in file.contexts
        )
        self.current = next((file.current_context for file in files if file.current_context), "")
        """The name of the current context; empty if no file sets one."""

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
        """Return the server, user and namespace of the named context, or else of the current one.

        `default_namespace` is for a context that names no namespace. Raises KschedxError if the
        context cannot be used.
        """
        name = context or self.current
        options_name_cluster = overrides.cluster or overrides.cluster_entry.server
        context_entry = self._find_context(name, needed=not options_name_cluster)
        cluster = overrides.cluster or context_entry.cluster
        user = overrides.user_name or context_entry.user
        if overrides.cluster and cluster not in self._clusters:
            raise self._unusable_error(
                f"there is no cluster {cluster!r}", "clusters", self._clusters
            )
        # A context may name a user that is not defined, as behind `kubectl proxy`. --user may not.
        if overrides.user_name and user not in self._users:
            raise self._unusable_error(f"there is no user {user!r}", "users", self._users)

        entries: tuple[tuple[str, str], ...]
        if overrides.cluster:
            shown = f"cluster {cluster}"
            entries = (("cluster", cluster), ("user", user))
        else:
            shown = f"context {name}"
            entries = (("cluster", cluster), ("user", user), ("context", name))
        target = overrides.apply_to(
            ResolvedContext(
                context=name,
                namespace=context_entry.namespace or default_namespace,
                cluster_entry=self._clusters.get(cluster, ClusterEntry()),
                user=self._users.get(user, User()) if user else User(),
                display_name="the cluster of --server" if overrides.cluster_entry.server else shown,
                entry_names=() if overrides.cluster_entry.server else entries,
            )
        )
        if not target.cluster_entry.server:
            problem = f"{shown} names no cluster with a server"
            raise self._unusable_error(problem, "clusters", self._clusters)
        return target

    def _find_context(self, name: str, *, needed: bool) -> _Context:
        """Return the context with this name. Raises KschedxError if there is none.

        An empty name gives an empty context, unless a context is `needed`.
        """
        available = f"contexts: {', '.join(self.contexts) or 'none'}"
        if not name and needed:
            raise KschedxError(
                "no-context",
                f"{self._paths_in_messages}: no current context",
                hint=f"use --context NAME; {available}",
            )
        if name and name not in self._contexts:
            raise KschedxError(
                "no-such-context",
                f"{self._paths_in_messages}: there is no context {name!r}",
                hint=available,
            )
        return self._contexts[name] if name else _Context()

    def _unusable_error(self, problem: str, noun: str, names: Iterable[str]) -> KschedxError:
        """Return an error whose hint lists the available `names`, such as "users: a, b"."""
        hint = f"{noun}: {', '.join(sorted(names)) or 'none'}"
        return KschedxError(
            "kubeconfig-unusable", f"{self._paths_in_messages}: {problem}", hint=hint
        )


def find_kubeconfig(named: str | None) -> Kubeconfig | None:
    """Load the named kubeconfig, or else those in $KUBECONFIG, or else ~/.kube/config.

    Returns None if there is none. Raises KschedxError if the named file is missing or a file is not
    valid.
    """
    if named:
        if not Path(named).expanduser().exists():
            raise KschedxError("no-kubeconfig", f"{named}: no such kubeconfig")
        return Kubeconfig([Path(named).expanduser()])
    search_path = os.environ.get("KUBECONFIG") or _DEFAULT_PATH
    paths = [Path(part).expanduser() for part in search_path.split(os.pathsep) if part]
    existing_paths = [path for path in paths if path.exists()]
    return Kubeconfig(existing_paths) if existing_paths else None


def _first_by_name[T](entries: Iterable[tuple[str, T]]) -> dict[str, T]:
    """Index (name, entry) pairs by name. Of several entries with one name, the first wins."""
    by_name: dict[str, T] = {}
    for name, entry in entries:
        by_name.setdefault(name, entry)
    return by_name


def _read_file(path: Path) -> _File:
    """Read one kubeconfig file. Raises KschedxError if it cannot be read.

    The error leaves out the parser's message, which may quote a password.
    """
    try:
        text = to_utf_8(path.read_bytes(), str(path)).decode()
        contents = [document.value for document in documents(text, str(path))]
        content = contents[0] if contents else None
        file = convert({} if content is None else content, _File)
    except OSError as error:
        raise _invalid_file_error(path, (error.strerror or "cannot be read").lower()) from None
    except WrongTypeError as error:
        raise _invalid_file_error(path, str(error)) from None
    except KschedxError:
        raise _invalid_file_error(path, "not YAML") from None
    return _resolve_paths(file, path.absolute().parent)


def _invalid_file_error(path: Path, problem: str) -> KschedxError:
    return KschedxError(
        "kubeconfig-unusable",
        f"{path}: invalid kubeconfig: {problem}",
        hint="kubectl config view shows it without secrets",
    )


def _resolve_paths(file: _File, folder: Path) -> _File:
    """Return the kubeconfig with its relative paths resolved against `folder`."""

    def resolve_fields(entry: Any, *fields: str) -> Any:
        paths = {field: getattr(entry, field) for field in fields}
        absolute_paths = {field: str(folder / path) for field, path in paths.items() if path}
        return replace(entry, **absolute_paths)

    def resolve_user(user: User) -> User:
        plugin = user.exec
        # A command without a folder, such as "aws", is looked up in PATH instead.
        if plugin is not None and Path(plugin.command).name != plugin.command:
            user = replace(user, exec=resolve_fields(plugin, "command"))
        return resolve_fields(user, "client_certificate", "client_key", "token_file")  # type: ignore[no-any-return]

    return replace(
        file,
        clusters=tuple(
            _NamedCluster(named.name, resolve_fields(named.cluster, "certificate_authority"))
            for named in file.clusters
        ),
        users=tuple(_NamedUser(named.name, resolve_user(named.user)) for named in file.users),
    )
