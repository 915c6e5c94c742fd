"""Gives the current cluster to the long-running commands `watch` and `mcp`.

A live cluster is listed once, and then followed. The files of `-f` are read again when their
modification times change.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from kschedx.base.errors import KschedxError, UsageError
from kschedx.cli import garbage_collection
from kschedx.cli.arguments.options import AutoscalerOptions, Display, ServerQueryOptions, Sources
from kschedx.cli.sources.live_cluster import LiveCluster
from kschedx.cli.sources.needs import Needs
from kschedx.cli.sources.reading import read_cluster_and_setup
lazy from kschedx.answers.question.setup import Setup
lazy from kschedx.input.live.follower import Follower
lazy from kschedx.input.live.watches import Watches
lazy from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.replay.apiserver.write import Write

_FileState = tuple[str, int, int]
"""A file's path, modification time in nanoseconds, and size."""


class Rereader:
    """A reader that can read the same files or live cluster repeatedly."""

    def __init__(
        self,
        sources: Sources,
        display: Display,
        autoscaler: AutoscalerOptions,
        asking: ServerQueryOptions | None = None,
    ) -> None:
        self._files = tuple(sources.filenames or ())
        self._with_files = tuple(sources.with_files or ())
        if "-" in (*self._files, *self._with_files):
            raise UsageError(
                "stdin-once",
                "standard input cannot be read again",
                hint="save it to a file and use -f FILE",
            )
        self.sources = sources
        self._display = display
        self._autoscaler = autoscaler
        self._cluster = LiveCluster(sources)
        if self.is_live:
            self._cluster.follower = Follower(partial(Watches, self._cluster.access.connect))
        self._asking = asking or ServerQueryOptions()
        # Load the kubeconfig now, so that a later `kubectl config use-context` does not switch the
        # cluster. If that fails, the first read reports the error.
        with suppress(KschedxError):
            self.name  # noqa: B018 - the property loads and caches the kubeconfig
        self._states_at_last_read: tuple[_FileState, ...] | None = None
        self.source = ""
        """What was read last, such as "context prod" or "cluster.json"."""

    def query_server(
        self, snapshot: Snapshot, find_writes: Callable[[Snapshot], Sequence[Write]]
    ) -> Snapshot:
        """Return the snapshot with the API server's answers for --dry-run=server and --read-keys.

        `find_writes` returns the objects that the simulated change would write. Without those
        options, the snapshot is returned unchanged.
        """
        return self._cluster.add_server_answers(
            self._asking, snapshot, find_writes, self._display._replace(quiet=True)
        )

    @property
    def is_live(self) -> bool:
        """Whether the input is a live cluster rather than files."""
        return not self._files

    @property
    def name(self) -> str:
        """The cluster's name, such as "context prod", or "" for files.

        Raises KschedxError if no cluster is configured.
        """
        return self._cluster.access.resolved_context.display_name if self.is_live else ""

    @property
    def context_namespace(self) -> str | None:
        """The namespace of the kubeconfig's context, or None for files."""
        return self._cluster.namespace

    @property
    def may_have_changed(self) -> bool:
        """Whether the input may have changed since the last read. Always true for a cluster."""
        return self.is_live or self._states_at_last_read != self._file_states()

    def read(
        self, needs: Needs, on_raw: Callable[[Snapshot], None] = lambda _: None
    ) -> tuple[Snapshot, Setup]:
        """Return the cluster as it is now, as `read_cluster_and_setup` does.

        The snapshot's notes are printed only on the first read. Callers should drop the previous
        snapshot first, so that its memory can be freed. Raises KschedxError if the input cannot be
        read.
        """
        garbage_collection.free_old_snapshots()
        # Taken before the read, so that a file that changes meanwhile is read again next time.
        states = self._file_states()
        snapshot, setup = read_cluster_and_setup(
            self.sources, self._display, needs, self._autoscaler, live=self._cluster, on_raw=on_raw
        )
        self._states_at_last_read = states
        self.source = setup.source
        self._display = self._display._replace(quiet=True, verbose=False)
        return snapshot, setup

    def _file_states(self) -> tuple[_FileState, ...]:
        names = (*self._files, *self._with_files)
        return tuple(state for name in names for state in _states_below(Path(name)))


def _states_below(path: Path) -> Iterator[_FileState]:
    """Yield (path, modification time, size) for a file, or for a folder and all its contents.

    Nothing is yielded if the path does not exist on disk. That is the case for bundled examples,
    such as "example:gang".
    """
    contents = sorted(path.rglob("*")) if path.is_dir() else []
    for entry in (path, *contents):
        try:
            status = entry.stat()
        except OSError:
            continue
        yield str(entry), status.st_mtime_ns, status.st_size
