"""Reads the live cluster that a command's options select, and works ahead while it waits.

While `why` reads the cluster, another thread imports the code of the answer. On a large cluster,
`HeadStart` also builds the `ClusterView`, which the `Setup` then carries to the answer.
"""

import math
import re
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import cached_property, partial
from importlib import import_module
from threading import Thread
from typing import TYPE_CHECKING, TypeVar

from kschedx.base.errors import KschedxError
from kschedx.cli.kubectl_options import overrides_of
from kschedx.cli.options import AskingOptions, Display, Sources, parse_duration_option
from kschedx.cli.progress import progress_bar

if TYPE_CHECKING:
    from kschedx.model.api.meta import Object
    from kschedx.model.api.pod import Pod
    from kschedx.model.cluster.views import ClusterView, ViewBuilder
    from kschedx.model.snapshot.live.access import ClusterAccess
    from kschedx.model.snapshot.live.lister import PodListener
    from kschedx.model.snapshot.live.metrics import MetricsReader
    from kschedx.model.snapshot.snapshot import Snapshot
    from kschedx.replay.apiserver.write import Write
    from kschedx.replay.schedulers.choice import SchedulerChoice

Report = TypeVar("Report")


class LiveCluster:
    """The live cluster that the command-line options select.

    The options are resolved once, when the cluster is first used.
    """

    def __init__(self, sources: Sources) -> None:
        self._sources = sources

    @cached_property
    def access(self) -> "ClusterAccess":
        """The connection settings of the cluster. Raises UsageError for an invalid option."""
        from kschedx.model.snapshot.live.access import ClusterAccess, ClusterOptions

        sources = self._sources
        timeout = self._sources.request_timeout
        seconds = None if timeout is None else parse_duration_option(timeout) or math.inf
        overrides = overrides_of(sources.kubectl)
        return ClusterAccess(
            ClusterOptions(sources.context, sources.kubeconfig, seconds, overrides)
        )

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
        events: tuple[str | None, str | None, bool, str] | None = None,
        *,
        with_operators: bool = True,
        listener: "PodListener | None" = None,
    ) -> "Snapshot":
        """Read the cluster into a snapshot, with a progress bar on stderr.

        Raises KschedxError if a kind in `essential` cannot be read. If the user may not list all
        pods or all nodes, only the given `namespaces` are read. `events` has the fields of an
        `EventScope`; None reads no Events.
        """
        from kschedx.base.record import replace
        from kschedx.model.snapshot.live.cloud_names import cloud_names
        from kschedx.model.snapshot.live.nearby import EventScope
        from kschedx.model.snapshot.live.read import read_cluster

        cluster = self.access.connect()
        try:
            bar = progress_bar(sys.stderr, "reading the cluster", quiet=display.quiet)
            with bar as progress, _importing_the_answer() if listener else nullcontext():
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
        names = cloud_names(self.access.target)
        return replace(snapshot, context_namespace=self.namespace, cloud_names=names)

    def metrics_reader(self, snapshot: "Snapshot") -> "MetricsReader | None":
        """Return what reads the pods' use, if `read` gave this snapshot and saw a metrics API."""
        if not (snapshot.as_stored and "PodMetrics" in snapshot.not_asked):
            return None
        from kschedx.model.snapshot.live.metrics import read_metrics

        return partial(read_metrics, self.access.connect)

    def ask(
        self,
        options: AskingOptions,
        snapshot: "Snapshot",
        find_writes: "Callable[[Snapshot], Sequence[Write]]",
        display: Display,
    ) -> "Snapshot":
        """Return the snapshot with what the options allow to ask about a change's writes."""
        if options == AskingOptions():
            return snapshot
        from kschedx.cli.asking import with_answers

        with progress_bar(
            sys.stderr, "asking the server", quiet=display.quiet, in_logs=True
        ) as bar:
            return with_answers(snapshot, find_writes, options, self.access, bar)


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
    options = [(name, str(value)) for name, value in stated.items() if value]
    options += [("--as-group", group) for group in kubectl.as_group or ()]
    if not options:
        return report
    from kschedx.advice.edits.edit import Step
    from kschedx.advice.kubectl.shell import with_options
    from kschedx.base.record import replace
    from kschedx.diagnosis.rows.row import Label, Row
    from kschedx.output.reports.printable import replace_parts

    def add_options(step: Step) -> Step:
        return replace(
            step,
            command=with_options(step.command, options),
            joint_command=with_options(step.joint_command, options),
            prerequisite=with_options(step.prerequisite, options),
            confirm=with_options(step.confirm, options),
        )

    def add_to_row(row: Row) -> Row:
        if row.label not in (Label.RUN, Label.CHECK):
            return row
        return replace(row, lines=tuple(with_options(line, options) for line in row.lines))

    return replace_parts(replace_parts(report, Step, add_options), Row, add_to_row)


_SWITCH_SECONDS = 0.0005
"""How soon a request gets the interpreter back from the imports.

Python's default is 10 times that.
"""


@contextmanager
def _importing_the_answer() -> Iterator[None]:
    """Import the code of the answer in another thread while the block runs."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(_SWITCH_SECONDS)
    thread = Thread(target=import_module, args=("kschedx.answers.why",), daemon=True)
    thread.start()
    try:
        yield
        thread.join()  # a process that forks must have no other thread
    finally:
        sys.setswitchinterval(before)


class HeadStart:
    """A PodListener that builds the view of the cluster while a long list of pods arrives.

    The API server writes such a list more slowly than kschedx decodes it, so there is time to
    spare.
    """

    def __init__(self, request: "SchedulerChoice") -> None:
        self._request = request
        self._builder: ViewBuilder | None = None

    def add(self, pods: "Mapping[str, Pod]", version: str | None) -> None:
        """Add the next part of the list. Raises KschedxError if the scheduler cannot be set up."""
        if self._builder is None:
            from kschedx.answers.setup import set_up
            from kschedx.model.cluster.views import ViewBuilder

            self._builder = ViewBuilder(set_up(self._request, version).scheduler.accounting)
        self._builder.add(pods)

    def discard(self) -> None:
        self._builder = None

    def view_of(self, snapshot: "Snapshot") -> "ClusterView | None":
        """Return the snapshot's view; None if it has other pods, such as after `--with`."""
        builder = self._builder
        return builder.build(snapshot) if builder and builder.has_pods_of(snapshot) else None
