"""The cluster about which an agent asks: the last snapshot, and copies of it with changes.

An agent asks several questions in a row, so the snapshot of files is reused until they change.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from kschedx.answers.question.setup import Setup
from kschedx.base.record import replace
from kschedx.cli.sources.needs import EventsToRead, Needs
from kschedx.cli.sources.reading import apply_what_if_changes
from kschedx.cli.sources.required_input import RequiredInput
from kschedx.cli.sources.rereading import Rereader
from kschedx.model.api.meta import DEFAULT_NAMESPACE
from kschedx.model.snapshot.snapshot import Snapshot

Scope = tuple[str | None, str | None]
"""The (namespace, target) that a tool call asks about, such as ("prod", "deploy/web")."""


class WhatIf(NamedTuple):
    """The changes that an agent makes to a copy of the cluster, like `--with` and `--without`."""

    with_objects: str
    """The objects to add or replace, as YAML or JSON text; empty if there are none."""
    without_objects: Sequence[str] | None
    """The objects to remove, each as KIND/[NAMESPACE/]NAME."""
    add_nodes: Sequence[str] | None
    """The nodes to add, each as a value of `--add-nodes`."""
    namespace: str | None = None
    """The default namespace for these objects."""


class CachedCluster:
    """Reads the cluster, unless the last snapshot still serves."""

    def __init__(self, cluster: Rereader, namespace: str | None) -> None:
        """`namespace` overrides the namespace of the kubeconfig's context."""
        self._cluster = cluster
        self._namespace = namespace
        self._last_read: tuple[Snapshot, Setup] | None = None
        self._raw: list[Snapshot] = []
        """The last snapshot before defaults and admission, to which what-if changes are applied.

        The list has at most one item.
        """

    def apply(self, what_if: WhatIf, real: Snapshot, setup: Setup) -> tuple[Snapshot, Setup, str]:
        """Apply the agent's changes to a copy of the `real` cluster.

        Return the changed snapshot, its setup, and a note that the answer is about a copy.
        """
        default_namespace = what_if.namespace or real.context_namespace or DEFAULT_NAMESPACE
        (raw,) = self._raw
        snapshot, new_setup = apply_what_if_changes(
            raw,
            self._cluster.sources,
            what_if.with_objects,
            what_if.without_objects or (),
            default_namespace,
            add_nodes=what_if.add_nodes or (),
        )
        snapshot = replace(
            snapshot, context_namespace=real.context_namespace, cloud_names=real.cloud_names
        )
        new_setup = replace(
            new_setup,
            autoscaler=setup.autoscaler,
            read_metrics=setup.read_metrics,
            config_finder=setup.config_finder,
            read_link_ends=setup.read_link_ends,
        )
        new_notes = (f"Note: {note}." for note in snapshot.notes if note not in real.notes)
        sentences = ["This answer is about a copy of the cluster with your changes.", *new_notes]
        return snapshot, new_setup, " ".join(sentences)

    def read_if_stale(
        self, scope: Scope, find_namespaces: Callable[[str], Sequence[str]]
    ) -> tuple[Snapshot, Setup]:
        """Return the cluster's snapshot and setup, from the last read if that is still usable.

        A live cluster is always taken as it is now: the agent may have just changed it.
        """
        if self._last_read is None or self._cluster.may_have_changed:
            # Drop the old snapshot first, so that its memory is free for the new one.
            self._last_read = None
            self._raw = []
            namespace, target = scope
            namespace = namespace or self._namespace
            default = namespace or self._cluster.context_namespace or DEFAULT_NAMESPACE
            others = find_namespaces(default) if self._cluster.is_live else ()
            needs = Needs(RequiredInput.PODS, namespace, target, others, EventsToRead.ALL)
            snapshot, setup = self._cluster.read(needs, self._raw.append)
            default_namespace = self._namespace or snapshot.context_namespace
            self._last_read = replace(snapshot, context_namespace=default_namespace), setup
        return self._last_read
