"""The cluster of a command that keeps running: read again when it may have changed."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from kschedx.api.errors import KschedxError, UsageError
from kschedx.cli import garbage_collection
from kschedx.cli.live_cluster import LiveCluster
from kschedx.cli.options import AutoscalerOptions, Display, Sources
from kschedx.cli.reading import Need, read

if TYPE_CHECKING:
    from kschedx.answers.setup import Setup
    from kschedx.snapshot.snapshot import Snapshot

_FileState = tuple[str, int, int]
"""Path, time of the last change in nanoseconds, size."""


class Rereader:
    """Reads what the options name, as often as it is asked."""

    def __init__(self, sources: Sources, display: Display, autoscaler: AutoscalerOptions) -> None:
        self._files = tuple(sources.filenames or ())
        self._with_files = tuple(sources.with_files or ())
        if "-" in (*self._files, *self._with_files):
            raise UsageError(
                "stdin-once",
                "standard input cannot be read again",
                hint="save it to a file and use -f FILE",
            )
        self.sources, self._display, self._autoscaler = sources, display, autoscaler
        self._cluster = LiveCluster(sources)
        with suppress(KschedxError):  # reading reports it
            self.name  # noqa: B018 - the context is that of the start, not of the first question
        self._read: tuple[_FileState, ...] | None = None

    @property
    def live(self) -> bool:
        """Whether it is a cluster and not files."""
        return not self._files

    @property
    def name(self) -> str:
        """Such as "context prod"; empty for files. Raises KschedxError without a cluster."""
        return self._cluster.access.target.shown if self.live else ""

    @property
    def changed(self) -> bool:
        """Whether reading again may give something else. A live cluster always may."""
        return self.live or self._read != self._states()

    def read(
        self, need: Need = Need.REPLAY, namespace: str | None = None, target: str | None = None
    ) -> "tuple[Snapshot, Setup]":
        """Read everything. Notes are printed only once. Raises KschedxError.

        Whoever still holds the last snapshot keeps its memory in use.
        """
        garbage_collection.free_old_snapshots()
        states = self._states()
        result = read(
            self.sources,
            self._display,
            self._autoscaler,
            namespace=namespace,
            target=target,
            need=need,
            live=self._cluster,
        )
        self._read = states
        self._display = replace(self._display, quiet=True, verbose=False)
        return result

    def _states(self) -> tuple[_FileState, ...]:
        names = (*self._files, *self._with_files)
        return tuple(state for name in names for state in _states_below(Path(name)))


def _states_below(path: Path) -> Iterator[_FileState]:
    """The file, or everything in the folder; nothing for a bundled example."""
    for each in (path, *(sorted(path.rglob("*")) if path.is_dir() else ())):
        try:
            state = each.stat()
        except OSError:
            continue
        yield str(each), state.st_mtime_ns, state.st_size
