"""Reads only those ReplicaSets of a large cluster that an answer uses.

Each Deployment keeps up to ten old ReplicaSets, so that they are a third of what a cluster stores.
A question that uses few first requests them as a table, which has only a short row for each.
The table shows that the user may list them, how many there are, and which may lack pods. The
objects themselves are then an `OnDemand` mapping.
"""

import os
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError, LateReadError
from kschedx.base.record import replace
from kschedx.input.live.client import CONNECTIONS, HttpResponse
from kschedx.input.live.lister import Lister, ListResult
from kschedx.input.live.pages import Originals
from kschedx.input.live.retries import ExpiredError, Transport, UnreadableError, read_whole_body
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.snapshot.events import active_pods_by_controller
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.on_demand import OnDemand, Part
from kschedx.model.snapshot.snapshot import Original, Snapshot

MAX_READ_AT_ONCE: Final = 1000
"""Up to this many ReplicaSets, all are read, since further round trips would take as long."""
_KIND: Final = BY_TYPE[ReplicaSet]
_AS_TABLE: Final = "application/json;as=Table;v=v1;g=meta.k8s.io"
_COLUMNS: Final = ("Name", "Desired", "Current")

_Row = tuple[str, int, int]
"""The `_COLUMNS` of a ReplicaSet. A table does not have namespaces."""


class _Column(msgspec.Struct):
    name: str


class _Cells(msgspec.Struct):
    cells: list[Any]


class _Table(msgspec.Struct, rename="camel"):
    column_definitions: list[_Column]
    rows: list[_Cells]


class ReplicaSetReader:
    """Reads the ReplicaSets for a question about one namespace, or about none if it is empty."""

    def __init__(
        self, cluster: Transport, connect: Callable[[], Transport], namespace: str
    ) -> None:
        """`cluster` must stay open. `connect` makes the connection of a forked process."""
        self._cluster = cluster
        self._connect = connect
        self._namespace = namespace
        self._process = os.getpid()
        self._lister = Lister(cluster)
        self._rows: Sequence[_Row] = ()
        self._originals: Originals = {}
        self._objects = OnDemand[ReplicaSet](self._read_parts)

    def read(self, read_all: Callable[[], ListResult]) -> ListResult:
        """Return the ReplicaSets on demand. Call `read_all` if they are few, or have no table."""
        path = f"{_KIND.list_url_path()}?includeObject=None&resourceVersion=0"
        # The usual request reports what is wrong.
        with suppress(UnreadableError, ExpiredError, KschedxError, LateReadError):
            self._rows = self._lister.get(path, self._decode_table, tries=1, accept=_AS_TABLE)
            if len(self._rows) > MAX_READ_AT_ONCE:
                self._objects.expect([Part(self._namespace)] if self._namespace else [])
                return ListResult(_KIND, self._objects)
        return read_all()

    def completed(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot, in which each ReplicaSet that lacks pods has now been read."""
        if snapshot.all(ReplicaSet) is not self._objects:
            return snapshot
        names = self._names_that_may_lack_pods(snapshot.all(Pod))
        own = {item.name for item in self._objects.in_namespace(self._namespace).values()}
        row_counts = Counter(name for name, _, _ in self._rows)
        self._objects.expect(
            Part(name=name) for name in names if name not in own or row_counts[name] > 1
        )
        return replace(snapshot, original_finders={ReplicaSet: self._original})

    def _original(self, key: str) -> Original | None:
        return self._originals.get((ReplicaSet, key)) if key in self._objects else None

    def _names_that_may_lack_pods(self, pods: Mapping[str, Pod]) -> Iterator[str]:
        """Yield a name unless both their status and the pods show its ReplicaSets to be full."""
        pod_counts = defaultdict[str, list[int]](list)
        for (kind, _, name), keys in active_pods_by_controller(pods).items():
            if kind == ReplicaSet.kind_name:
                pod_counts[name].append(len(keys))
        sizes = defaultdict[str, list[int]](list)
        for name, desired, current in self._rows:
            if desired:
                sizes[name].append(desired)
            if current < desired:
                yield name
        yield from (name for name in sizes if sorted(sizes[name]) != sorted(pod_counts[name]))

    def _decode_table(self, answer: HttpResponse) -> list[_Row]:
        table = msgspec.json.decode(
            read_whole_body(answer, self._cluster.display_name), type=_Table
        )
        if tuple(column.name for column in table.column_definitions[: len(_COLUMNS)]) != _COLUMNS:
            return []
        return msgspec.convert([row.cells[: len(_COLUMNS)] for row in table.rows], list[_Row])

    def _read_parts(self, parts: Sequence[Part]) -> list[Mapping[str, Object]]:
        try:
            if self._process != os.getpid():  # a forked process must not use its parent's sockets
                self._process = os.getpid()
                self._lister = Lister(self._connect())
            lists = in_parallel(self._read_part, parts, CONNECTIONS)
        except KschedxError as error:
            raise LateReadError(error) from None
        self._originals = {**self._lister.originals, **self._originals}  # as first read
        return lists

    def _read_part(self, part: Part) -> Mapping[str, Object]:
        result = self._lister.read(_KIND, part.name, namespace=part.namespace)
        if result.objects is None:
            reason = self._lister.failed_reads.get(_KIND.name, result.failure_reason)
            raise KschedxError(
                "read-failed",
                f"the list of ReplicaSet objects has failed, and the answer needs it: {reason}",
                hint="try again later",
            )
        return result.objects
