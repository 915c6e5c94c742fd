"""Connects to the live cluster that a command's options select."""

import math
import re
import sys
from collections.abc import Collection, Sequence
from contextlib import nullcontext, suppress
from functools import cached_property
from typing import TYPE_CHECKING, TypeVar

from kschedx.api.errors import KschedxError
from kschedx.cli.head_start import importing_the_answer
from kschedx.cli.kubectl_options import overrides_of
from kschedx.cli.options import Display, Sources, parse_duration
from kschedx.cli.progress import progress_bar

if TYPE_CHECKING:
    from kschedx.api.meta import Object
    from kschedx.snapshot.live.access import Access
    from kschedx.snapshot.live.lister import PodListener
    from kschedx.snapshot.snapshot import Snapshot

Report = TypeVar("Report")


class LiveCluster:
    """The live cluster that the command-line options select.

    The options are resolved once, when the cluster is first used.
    """

    def __init__(self, sources: Sources) -> None:
        self._sources = sources

    @cached_property
    def access(self) -> "Access":
        """The connection settings of the cluster. Raises UsageError for an invalid option."""
        from kschedx.snapshot.live.access import Access, ClusterOptions

        sources, timeout = self._sources, self._sources.request_timeout
        seconds = None if timeout is None else parse_duration(timeout) or math.inf
        overrides = overrides_of(sources.kubectl)
        return Access(ClusterOptions(sources.context, sources.kubeconfig, seconds, overrides))

    @property
    def namespace(self) -> str | None:
        """The namespace of the kubeconfig's context, or None if the input is files."""
        if not self._sources.filenames:
            with suppress(KschedxError):  # reading reports it
                return self.access.target.namespace
        return None

    def read(
        self,
        display: Display,
        essential: "Collection[type[Object]]",
        namespaces: Sequence[str],
        events: tuple[str | None, str | None, bool] | None = None,
        *,
        with_operators: bool = True,
        listener: "PodListener | None" = None,
    ) -> "Snapshot":
        """Read the cluster into a snapshot, with a progress bar on stderr.

        Raises KschedxError if a kind in `essential` cannot be read. If the user may not list all
        pods or all nodes, only the given `namespaces` are read. `events` has the fields of an
        `EventScope`; None reads no Events.
        """
        from kschedx.api.record import replace
        from kschedx.snapshot.live.nearby import EventScope
        from kschedx.snapshot.live.read import read_cluster

        cluster = self.access.connect()
        try:
            bar = progress_bar(sys.stderr, "reading the cluster", quiet=display.quiet)
            with bar as progress, importing_the_answer() if listener else nullcontext():
                snapshot = read_cluster(
                    cluster,
                    essential=essential,
                    namespaces=namespaces,
                    default_namespace=(events and events[0]) or self.namespace or "default",
                    progress=progress,
                    events=None if events is None else EventScope(*events),
                    with_operators=with_operators,
                    listener=listener,
                )
        finally:
            cluster.close()
        return replace(snapshot, context_namespace=self.namespace)


def add_cluster_options(report: Report, sources: Sources) -> Report:
    """Add options such as --context to the commands that the report suggests.

    These commands then run against the cluster that kschedx has read.
    """
    kubectl = sources.kubectl
    stated = {
        "--kubeconfig": sources.kubeconfig,
        "--context": sources.context,
        "--cluster": kubectl.cluster,
        "--user": kubectl.user,
        "--server": kubectl.server and re.sub(r"[^/]*@", "", kubectl.server),  # without a password
        "--as": kubectl.as_,
    }
    options = [f"{name}={value}" for name, value in stated.items() if value]
    if not options:
        return report
    from kschedx.api.record import replace
    from kschedx.fixes.commands import with_options
    from kschedx.fixes.edits.edit import Step
    from kschedx.reports.printable import replace_parts

    def add_options(step: Step) -> Step:
        return replace(
            step,
            command=with_options(step.command, options),
            prerequisite=with_options(step.prerequisite, options),
            confirm=with_options(step.confirm, options),
        )

    return replace_parts(report, Step, add_options)
