"""Reads only those ReplicaSets of a large cluster that an answer uses.

Each Deployment keeps up to ten old ReplicaSets, so that they are a third of what a cluster stores.
A question first requests them as a table, which has only a short row for each. The table shows that
the user may list them, how many there are, and which have or want pods. The objects themselves are
then an `OnDemand` mapping.

A simulation needs all that are in use. The API has no field selector for those, so they are
selected by the hashes in their labels.
"""

import os
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import batched, chain
from operator import itemgetter
from typing import Any, Final, cast

import msgspec

from kschedx.base.errors import KschedxError, LateReadError
from kschedx.base.record import replace
from kschedx.input.live.client import CONNECTIONS, HttpResponse
from kschedx.input.live.lister import Lister, ListResult
from kschedx.input.live.pages import Originals
from kschedx.input.live.retries import (
    FORBIDDEN,
    ExpiredError,
    Transport,
    UnreadableError,
    read_whole_body,
)
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import TEMPLATE_HASH_LABEL
from kschedx.model.snapshot.events import active_pods_by_controller
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.on_demand import ALL, IN_USE, OnDemand, Part
from kschedx.model.snapshot.snapshot import Original, Snapshot

MAX_READ_AT_ONCE: Final = 1000
"""Up to this many ReplicaSets, all are read, since further round trips would take as long."""
MAX_SELECTED_BY_HASH: Final = 8000
"""With more in use, all are read: the server compares each ReplicaSet with each hash."""
_HASHES_PER_REQUEST: Final = 500
"""Keeps the URL below the 8 KB that proxies commonly allow."""
_HASH_AT_END: Final = re.compile(r"-([a-z0-9]{1,10})$")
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
    """Reads the ReplicaSets for one question."""

    def __init__(
        self,
        cluster: Transport,
        connect: Callable[[], Transport],
        namespaces: Sequence[str],
        *,
        simulates: bool = False,
    ) -> None:
        """`cluster` must stay open. `connect` makes the connection of a forked process.

        Those in `namespaces` are read at once, and if the answer `simulates`, all that are in use.
        """
        self._cluster = cluster
        self._connect = connect
        self._namespaces = namespaces
        self._simulates = simulates
        self._process = os.getpid()
        self._lister = Lister(cluster)
        self._rows: Sequence[_Row] = ()
        self._originals: Originals = {}
        self._objects = OnDemand[ReplicaSet](self._read_parts)

    def read(self, read_all: Callable[[], ListResult]) -> ListResult:
        """Return the ReplicaSets on demand. Call `read_all` if they are few, or have no table."""
        path = f"{_KIND.list_url_path()}?includeObject=None&resourceVersion=0"
        try:
            self._rows = self._lister.get(path, self._decode_table, tries=1, accept=_AS_TABLE)
            if len(self._rows) > MAX_READ_AT_ONCE:
                in_use = [IN_USE] if self._simulates else []
                self._objects.expect([*in_use, *map(Part, self._namespaces)])
                return ListResult(_KIND, self._objects)
        except UnreadableError as error:
            if str(error) == FORBIDDEN:  # A second refusal would only fill the audit log.
                return ListResult(_KIND, None, FORBIDDEN)
        except ExpiredError, KschedxError, LateReadError:
            pass  # The usual request reports what is wrong.
        return read_all()

    def completed(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot, in which each ReplicaSet that lacks pods has now been read."""
        if snapshot.all(ReplicaSet) is not self._objects:
            return snapshot
        if self._simulates:  # A pod that has ended or is stopping may belong to a retired one.
            pods = snapshot.all(Pod).values()
            snapshot.expect_controllers_of(pods)
            if not self._namespaces:  # The answer is then likely to explain the Pending pods.
                self._objects.expect(Part(pod.namespace) for pod in pods if pod.pending)
        else:
            unread = self._unread_names(self._objects.read_so_far())
            names = self._names_that_may_lack_pods(snapshot.all(Pod))
            self._objects.expect(Part(name=name) for name in names if name in unread)
        return replace(snapshot, original_finders={ReplicaSet: self._original})

    def _original(self, key: str) -> Original | None:
        return self._originals.get((ReplicaSet, key)) if key in self._objects else None

    def _unread_names(self, read: Mapping[str, ReplicaSet]) -> Counter[str]:
        """Count by name the ReplicaSets in use that the table has, but `read` lacks."""
        in_table = Counter(name for name, desired, current in self._rows if desired or current)
        in_use = (item for item in read.values() if item.replicas or item.status.replicas)
        return in_table - Counter(item.name for item in in_use)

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
        return self._read_in_use() if part.only_in_use else self._list(part)

    def _read_in_use(self) -> Mapping[str, ReplicaSet]:
        """Return all ReplicaSets that are not retired, and perhaps others."""
        names = self._unread_names({})
        if len(names) <= MAX_SELECTED_BY_HASH:
            hashes = {found[1] for name in names if (found := _HASH_AT_END.search(name))}
            batches = batched(sorted(hashes), _HASHES_PER_REQUEST, strict=False)
            selectors = [f"{TEMPLATE_HASH_LABEL} in ({','.join(batch)})" for batch in batches]
            selectors.append(f"!{TEMPLATE_HASH_LABEL}")
            lists = in_parallel(partial(self._list, ALL), selectors, CONNECTIONS)
            items = dict(sorted(chain.from_iterable(it.items() for it in lists), key=itemgetter(0)))
            if not self._unread_names(items):  # A name need not end in the hash.
                return items
        return self._list(ALL)

    def _list(self, part: Part, labels: str = "") -> Mapping[str, ReplicaSet]:
        result = self._lister.read(_KIND, part.name, namespace=part.namespace, labels=labels)
        if result.objects is None:
            reason = self._lister.failed_reads.get(_KIND.name, result.failure_reason)
            raise KschedxError(
                "read-failed",
                f"the list of ReplicaSet objects has failed, and the answer needs it: {reason}",
                hint="try again later",
            )
        return cast("Mapping[str, ReplicaSet]", result.objects)
