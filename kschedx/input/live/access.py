"""Choice of the cluster and credentials, from the kubeconfig, the options or the current pod.

kschedx must talk to the same cluster as kubectl would with the same flags. If there is no
kubeconfig and it runs in a pod, as in a CI job, it uses the pod's service account. The result of
the choice is called the *target*: a server, a user and a default namespace.

Upstream: client-go tools/clientcmd/merged_client_builder.go (v0.35.4).
"""

import os
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.input.live.client import ClusterConnection
from kschedx.input.live.credentials import Login
from kschedx.input.live.kubeconfig import (
    ClusterEntry,
    Kubeconfig,
    Overrides,
    ResolvedContext,
    User,
    find_kubeconfig,
)
from kschedx.model.api.meta import DEFAULT_NAMESPACE

_SERVICE_ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")


class ClusterOptions(Record):
    """The kubectl-style connection options. An option that is not set is None."""

    context: str | None = None
    kubeconfig: str | None = None
    request_seconds: float | None = None
    """Timeout of each request in seconds. Infinity means no timeout."""
    overrides: Overrides = Overrides()
    """The flags that replace single settings of the kubeconfig, such as --server."""


class ClusterAccess:
    """The chosen cluster and its credentials, reused for all connections of one command."""

    def __init__(self, options: ClusterOptions) -> None:
        self._options = options
        self._login: Login | None = None

    @cached_property
    def resolved_context(self) -> ResolvedContext:
        """The cluster that kubectl would use. Raises KschedxError if there is none."""
        return _resolve_target(self._options)

    def connect(self) -> ClusterConnection:
        """Connect to the cluster. Raises KschedxError without a cluster or usable credentials."""
        # A command may connect again much later, when the kubeconfig has new credentials.
        if self._login is not None:
            self._reload_credentials()
        self._login = self._login or Login(self.resolved_context)
        return ClusterConnection(self.resolved_context, self._login, self._options.request_seconds)

    def _reload_credentials(self) -> None:
        """Reload the context's credentials from the kubeconfig.

        Keep the old credentials if the context now points to a different server.
        """
        with suppress(KschedxError):
            # Name the context, because the user may have switched the current one meanwhile.
            reloaded = _resolve_target(
                replace(self._options, context=self.resolved_context.context or None)
            )
            has_same_server = (
                reloaded.cluster_entry.server == self.resolved_context.cluster_entry.server
            )
            if reloaded != self.resolved_context and has_same_server:
                self.resolved_context = reloaded
                self._login = None


def context_names(options: ClusterOptions) -> list[str]:
    """Return the contexts of the kubeconfig, sorted. Raises KschedxError."""
    kubeconfig = find_kubeconfig(options.kubeconfig)
    return [] if kubeconfig is None else kubeconfig.contexts


def _resolve_target(options: ClusterOptions) -> ResolvedContext:
    """Return the server, user and namespace that kubectl would use. Raises KschedxError."""
    existing = find_kubeconfig(options.kubeconfig)
    overrides = options.overrides
    if existing is None and options.context is not None:
        raise KschedxError("no-kubeconfig", "--context needs a kubeconfig, and there is none")
    kubeconfig = existing or Kubeconfig(())
    names_cluster = (
        options.context or kubeconfig.current or overrides.cluster or overrides.cluster_entry.server
    )
    # If nothing names a cluster, use that of the pod. Outside a pod, this raises "no kubeconfig".
    # With a kubeconfig there, the last line gives the better error, "no current context".
    if not names_cluster and (existing is None or _in_cluster_url()):
        return overrides.apply_to(_in_cluster_target())
    # In a pod, kubectl falls back to the pod's namespace even if a kubeconfig names the cluster.
    is_in_pod = _in_cluster_url() and _has_service_account()
    default_namespace = _pod_namespace() if is_in_pod else DEFAULT_NAMESPACE
    return kubeconfig.target(options.context, overrides, default_namespace)


def _has_service_account() -> bool:
    # Path.is_file() would raise an error if the folder may not be read.
    return os.path.isfile(_SERVICE_ACCOUNT / "token")  # noqa: PTH113 - see above


def _pod_namespace() -> str:
    """Return the namespace of the pod in which kschedx runs, or "default" if nothing names it."""
    namespace = os.environ.get("POD_NAMESPACE")
    if not namespace:
        with suppress(OSError, UnicodeDecodeError):
            namespace = (_SERVICE_ACCOUNT / "namespace").read_text("utf-8").strip()
    return namespace or DEFAULT_NAMESPACE


def _in_cluster_url() -> str:
    """Return the in-cluster URL of the API server, or "" if kschedx is not running in a pod."""
    host = os.environ.get("KUBERNETES_SERVICE_HOST")
    port = os.environ.get("KUBERNETES_SERVICE_PORT")
    if not host or not port:
        return ""
    if ":" in host:  # An IPv6 address needs brackets in a URL.
        host = f"[{host}]"
    return f"https://{host}:{port}"


def _in_cluster_target() -> ResolvedContext:
    """Return the in-cluster API server and the credentials of the pod's service account.

    Raises KschedxError if they are not available.
    """
    if not _in_cluster_url():
        raise KschedxError(
            "no-cluster",
            "no kubeconfig, and this is not a pod with a service account",
            hint="-f FILE reads a snapshot, -f example:pending an example; "
            "--kubeconfig PATH names a cluster",
        )
    if not _has_service_account():
        raise KschedxError(
            "no-service-account",
            (
                "no context of a kubeconfig, "
                f"and this pod has no service account in {_SERVICE_ACCOUNT}"
            ),
            hint="set automountServiceAccountToken: true for the pod",
        )
    return ResolvedContext(
        context="",
        namespace=_pod_namespace(),
        cluster_entry=ClusterEntry(
            server=_in_cluster_url(), certificate_authority=str(_SERVICE_ACCOUNT / "ca.crt")
        ),
        user=User(token_file=str(_SERVICE_ACCOUNT / "token")),
        display_name="this pod's cluster",
    )
