"""Reads the live cluster that options such as --context and --kubeconfig select.

Reading mostly means waiting for the API server, so `kschedx why` uses that time. Another thread
imports the code that computes the answer. On a large cluster, `EarlyViewBuilder` also begins to
build the `ClusterView`, the index of nodes with their pods and free resources, while the pods still
arrive.
"""

import math
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from functools import cache, cached_property, partial
from importlib import import_module
from threading import Thread
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.cli.arguments.command_line import cluster_options
from kschedx.cli.arguments.kubectl_options import overrides_of
from kschedx.cli.arguments.options import (
    Display,
    ServerQueryOptions,
    Sources,
    parse_duration_option,
)
from kschedx.cli.printing.progress import hidden_progress, progress_bar
from kschedx.cli.sources.needs import Needs, ReplicaSetsToRead
from kschedx.cli.sources.required_input import required_kinds
lazy from kschedx.advice.edits.edit import Step
lazy from kschedx.answers.question.setup import set_up
lazy from kschedx.base.record import replace
lazy from kschedx.cli.sources.asking import DefaultDryRun, FindRequests, with_server_answers
lazy from kschedx.input.live.access import ClusterAccess, ClusterOptions
lazy from kschedx.input.live.client import ClusterConnection
lazy from kschedx.input.live.cloud_names import cloud_names
lazy from kschedx.input.live.config_objects import ConfigFinder
lazy from kschedx.input.live.follower import Follower
lazy from kschedx.input.live.kubeconfig import ResolvedContext
lazy from kschedx.input.live.link_ends import LinkEndReader, read_link_ends
lazy from kschedx.input.live.lister import Lister, PodListener
lazy from kschedx.input.live.metrics import MetricsReader, read_metrics
lazy from kschedx.input.live.own_rights import read_rights
lazy from kschedx.input.live.read import read_cluster
lazy from kschedx.input.live.replica_sets import ReplicaSetReader
lazy from kschedx.input.live.served_api import LiveApi
lazy from kschedx.model.api.pod import Pod
lazy from kschedx.model.cluster.views.cluster_view import ClusterView
lazy from kschedx.model.cluster.views.view_builder import ViewBuilder
lazy from kschedx.model.cluster.wording.command_line import CommandLine
lazy from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.model.snapshot.wanted_kind import WantedKind
lazy from kschedx.output.reports.printable import replace_parts
lazy from kschedx.replay.apiserver.write import Write
lazy from kschedx.replay.schedulers.choice import SchedulerChoice
lazy from kschedx.rows.row import Label, Row

SHARED_FOLLOWER: Final[ContextVar[Callable[[ClusterConnection], Follower | None] | None]] = (
    ContextVar("shared_follower", default=None)
)
"""Under `kschedx shell`, what returns its follower, if that has what a connection would read."""


class LiveCluster:
    """The live cluster that the command-line options select.

    The options are resolved once, when the cluster is first used.
    """

    def __init__(self, sources: Sources) -> None:
        self._sources = sources
        self.follower: Follower | None = None
        """What keeps the lists of one read current for the next, if the command sets it."""
        self._followed_context: ResolvedContext | None = None

    @cached_property
    def access(self) -> ClusterAccess:
        """The connection settings of the cluster. Raises UsageError for an invalid option."""
        sources = self._sources
        seconds = None
        if sources.request_timeout is not None:
            # As in kubectl, a timeout of 0 means no limit.
            seconds = parse_duration_option(sources.request_timeout) or math.inf
        overrides = overrides_of(sources.kubectl)
        return ClusterAccess(
            ClusterOptions(sources.context, sources.kubeconfig, seconds, overrides)
        )

    @property
    def namespace(self) -> str | None:
        """The namespace of the kubeconfig's context, or None if the input is files."""
        if not self._sources.filenames:
            with suppress(KschedxError):  # `read` will report the error.
                return self.access.resolved_context.namespace
        return None

    def version(self) -> str | None:
        """Ask the server for its Kubernetes version. Return None if it does not tell."""
        with closing(self.access.connect()) as cluster:
            version, _ = Lister(cluster).version()
        return version

    def read(self, display: Display, needs: Needs, listener: PodListener | None = None) -> Snapshot:
        """Read the cluster into a snapshot, with a progress bar on stderr.

        Raises KschedxError if a required kind cannot be read. A `listener` gets the pods while they
        arrive.
        """
        default_namespace = needs.namespace or self.namespace or "default"
        with hidden_progress():  # a credentials plugin may prompt
            cluster = self.access.connect()
        replica_sets = None
        try:
            follower = self._follower_for(cluster)
            # A follower has all ReplicaSets in memory, and --verbose counts them.
            if follower is None and not display.verbose:
                replica_sets = self._replica_set_reader(cluster, needs)
            bar = progress_bar(sys.stderr, "reading the cluster", quiet=display.quiet)
            background_import = (
                _import_in_background("kschedx.answers.pending.why") if listener else nullcontext()
            )
            with bar as progress, background_import:
                snapshot = read_cluster(
                    cluster,
                    essential=required_kinds(needs.required),
                    namespaces=needs.fallback_namespaces(default_namespace),
                    default_namespace=default_namespace,
                    progress=progress,
                    events=needs.event_scope,
                    with_operators=needs.reads_operators,
                    listener=listener,
                    follower=follower,
                    replica_sets=replica_sets,
                    api_of=partial(LiveApi, self.access.connect),
                )
        finally:
            if replica_sets is None:  # otherwise, the answer's requests save their handshakes
                cluster.close()
        if snapshot.coverage.covered_namespaces:
            find_rights = cache(partial(read_rights, self.access.connect))
            snapshot = replace(snapshot, find_rights=find_rights)
        names = cloud_names(self.access.resolved_context)
        return replace(snapshot, context_namespace=self.namespace, cloud_names=names)

    def _replica_set_reader(
        self, cluster: ClusterConnection, needs: Needs
    ) -> ReplicaSetReader | None:
        """Return what reads ReplicaSets on demand; None if the answer would use all of them."""
        sources = self._sources
        namespaces = needs.history_namespaces
        if namespaces is None or sources.with_files or sources.without or sources.add_nodes:
            return None
        simulates = needs.replica_sets is ReplicaSetsToRead.IN_USE
        return ReplicaSetReader(cluster, self.access.connect, namespaces, simulates=simulates)

    def _follower_for(self, cluster: ClusterConnection) -> Follower | None:
        if self.follower is None:
            shared = SHARED_FOLLOWER.get()
            return shared(cluster) if shared else None
        if self._followed_context != self.access.resolved_context:
            self.follower.forget()  # the kubeconfig now has other credentials
            self._followed_context = self.access.resolved_context
        return self.follower

    def metrics_reader(self, snapshot: Snapshot) -> MetricsReader | None:
        """Return a function that reads the pods' actual resource usage from the metrics API.

        Return None unless `snapshot` came from the live cluster, and that cluster has a metrics
        API.
        """
        # `is_from_api_server` marks a live cluster.
        if not (snapshot.is_from_api_server and snapshot.coverage.is_unasked("PodMetrics")):
            return None
        return partial(read_metrics, self.access.connect)

    def config_finder(self, snapshot: Snapshot) -> ConfigFinder | None:
        """Return what asks for ConfigMaps and Secrets; None unless `snapshot` is of the cluster."""
        if not snapshot.is_from_api_server:
            return None
        return ConfigFinder(self.access.connect)

    def link_end_reader(self, snapshot: Snapshot) -> LinkEndReader | None:
        """Return what lists the ends of links; None unless `snapshot` is of the cluster."""

        def read(cluster: Snapshot, wanted: Sequence[WantedKind]) -> Snapshot:
            return read_link_ends(self.access.connect, cluster, wanted)

        return read if snapshot.is_from_api_server else None

    def add_server_answers(
        self,
        options: ServerQueryOptions,
        snapshot: Snapshot,
        find_writes: Callable[[Snapshot], Sequence[Write]],
        display: Display,
    ) -> Snapshot:
        """Return the snapshot with the results of --dry-run=server and --read-keys, if given.

        `find_writes` returns the writes that the user's change would make to a given snapshot.
        """
        if not options.asks_anything:
            return snapshot
        with progress_bar(
            sys.stderr, "asking the server", quiet=display.quiet, in_logs=True
        ) as bar:
            return with_server_answers(
                snapshot, lambda asked: (find_writes(asked), None), options, self.access, bar
            )

    def add_answers_for_script(
        self,
        options: ServerQueryOptions,
        snapshot: Snapshot,
        find_requests: FindRequests,
        display: Display,
        config_finder: ConfigFinder | None,
    ) -> Snapshot:
        """Do the same for `try`, which also asks for rights, and sends dry runs by default."""
        sources = self._sources
        is_altered = bool(sources.with_files or sources.without or sources.add_nodes)
        is_default = options.dry_run is None and not (sources.filenames or is_altered)
        if not (is_default or options.asks_anything):
            return snapshot
        may_be_reader = not sources.kubectl.as_
        default = DefaultDryRun(may_be_reader, config_finder) if is_default else None
        bar = progress_bar(
            sys.stderr, "asking the server", quiet=display.quiet, in_logs=not is_default
        )
        with bar as progress:
            waiting = partial(_import_in_background, "kschedx.answers.any_change.script")
            return with_server_answers(
                snapshot, find_requests, options, self.access, progress, default, waiting
            )


def add_cluster_options[Report](report: Report, sources: Sources) -> Report:
    """Add options such as --context to the commands that the report suggests.

    These commands then run against the cluster that kschedx has read.
    """
    options = cluster_options(sources)
    if not options:
        return report

    # Commands appear in the steps of fixes, and in the "Run" and "Check" lines of an answer.
    def add_to_step(step: Step) -> Step:
        return replace(
            step,
            command=step.command.with_cluster_options(options),
            combined_command=step.combined_command.with_cluster_options(options),
            prerequisite=step.prerequisite.with_cluster_options(options),
            confirm_command=step.confirm_command.with_cluster_options(options),
        )

    def add_to_row(row: Row) -> Row:
        lines: list[str] = []
        for line in row.lines:
            if isinstance(line, CommandLine):
                lines.append(line.with_cluster_options(options))
            elif row.label in (Label.RUN, Label.CHECK):
                # Without the options, the command would act on the current context.
                raise TypeError(f"a {row.label} row has a line that is no CommandLine")
            else:
                lines.append(line)
        return replace(row, lines=tuple(lines))

    return replace_parts(replace_parts(report, Step, add_to_step), Row, add_to_row)


_SWITCH_SECONDS = 0.0005
"""The thread switch interval during the import, a tenth of Python's default.

With it, a thread that has received a response waits less for the importing thread's GIL.
"""


@contextmanager
def _import_in_background(module: str) -> Iterator[None]:
    """Import the code of an answer in another thread while the block runs."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(_SWITCH_SECONDS)
    thread = Thread(target=import_module, args=(module,), daemon=True)
    thread.start()
    try:
        yield
        thread.join()  # The process may fork later, and must then have no other thread.
    finally:
        sys.setswitchinterval(before)


class EarlyViewBuilder:
    """A PodListener that builds the view of the cluster while a long list of pods arrives.

    The API server writes such a list more slowly than kschedx decodes it, so there is time to
    spare.
    """

    def __init__(self, request: SchedulerChoice) -> None:
        self._scheduler_choice = request
        self._builder: ViewBuilder | None = None

    def add(self, pods: Mapping[str, Pod], version: str | None) -> None:
        """Add the next part of the list of pods. `version` is the server's Kubernetes version.

        Raises KschedxError if the scheduler cannot be set up.
        """
        if self._builder is None:
            self._builder = ViewBuilder(
                set_up(self._scheduler_choice, version).scheduler.accounting
            )
        self._builder.add(pods)

    def discard(self) -> None:
        """Forget the pods so far, because the list has broken off."""
        self._builder = None

    def view_of(self, snapshot: Snapshot) -> ClusterView | None:
        """Finish the view for the snapshot.

        Return None if no pods were added, or if the snapshot has other pods, such as after --with.
        """
        if self._builder is None or not self._builder.has_pods_of(snapshot):
            return None
        return ClusterView(snapshot, *self._builder.build(snapshot))
