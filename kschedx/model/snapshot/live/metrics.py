"""Reading of PodMetrics. An answer can do without them, so a failure is not retried.

Upstream: metrics-server pkg/api/pod.go and filter.go. It selects by the pod's labels, name and
namespace, but not by node. It ignores `limit`, and leaves out the pods that have no sample yet.
"""

import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from functools import partial
from http import HTTPStatus
from itertools import chain
from threading import Thread
from typing import Final, NamedTuple
from urllib.parse import urlencode

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.model.api.meta import Struct
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.live.client import ClusterConnection, NoAnswerError
from kschedx.model.snapshot.live.threads import in_parallel

MAX_SECONDS: Final = 2.0
"""The time for all requests together."""
_MAX_BYTES: Final = 32 << 20
_AT_A_TIME: Final = 6


class MetricsQuery(NamedTuple):
    """The pods that one request asks for. An empty field does not restrict them."""

    namespace: str = ""
    labels: str = ""
    name: str = ""

    @property
    def path(self) -> str:
        query = {"labelSelector": self.labels} if self.labels else {}
        if self.name:  # unlike a GET, this needs only the right to list
            query["fieldSelector"] = f"metadata.name={self.name}"
        path = BY_TYPE[PodMetrics].path(namespace=self.namespace)
        return f"{path}?{urlencode(query)}" if query else path


MetricsReader = Callable[[Sequence[MetricsQuery]], Sequence[PodMetrics] | None]


class _List(Struct, frozen=True):
    items: tuple[PodMetrics, ...]
    metadata: dict[str, object] = msgspec.field(default_factory=dict)


class _NoMetricsError(Exception):
    """Error for a list that is refused, late, too long or not whole."""


def read_metrics(
    connect: Callable[[], ClusterConnection], queries: Sequence[MetricsQuery]
) -> list[PodMetrics] | None:
    """Return the metrics of all queries; None if any of them fails or is late.

    A part is of no use, as it could lack a workload's busiest pod.
    """
    deadline = time.monotonic() + MAX_SECONDS
    lists: list[list[PodMetrics]] = []

    def read_all() -> None:
        garbage = msgspec.DecodeError, UnicodeDecodeError, RecursionError
        failures = _NoMetricsError, NoAnswerError, KschedxError, *garbage
        with suppress(*failures), closing(connect()) as cluster:
            read = partial(_read_list, cluster, deadline)
            first = read(queries[0])  # a server that is down gets only this request
            lists.extend([first, *in_parallel(read, queries[1:], _AT_A_TIME)])

    if not queries:
        return []
    # The timeout of a socket starts again with every byte.
    reader = Thread(target=read_all, daemon=True)
    reader.start()
    reader.join(deadline - time.monotonic())
    return list(chain.from_iterable(lists)) if lists else None


def _read_list(
    cluster: ClusterConnection, deadline: float, query: MetricsQuery
) -> list[PodMetrics]:
    if (seconds := deadline - time.monotonic()) <= 0:
        raise _NoMetricsError
    answer = cluster.get(query.path, seconds=seconds)
    if answer.status != HTTPStatus.OK:
        raise _NoMetricsError
    body = bytearray(answer.body)
    for block in answer.more:
        body += block
        if len(body) > _MAX_BYTES or time.monotonic() > deadline:
            raise _NoMetricsError
    listed = msgspec.json.decode(body, type=_List)
    if listed.metadata.get("continue"):
        raise _NoMetricsError
    return [item.without_metadata() for item in listed.items if item.name and item.namespace]
