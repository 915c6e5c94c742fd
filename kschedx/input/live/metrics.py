"""Reads PodMetrics from a live cluster: how much CPU and memory running pods really use.

An answer can do without these numbers. So all requests share one short deadline, and a failure is
not retried.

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
from kschedx.input.live.client import ClusterConnection, NoAnswerError
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.struct import Struct
from kschedx.model.snapshot.kinds import BY_TYPE

MAX_SECONDS: Final = 2.0
"""The time limit for all requests together."""
_MAX_BYTES: Final = 32 << 20
_MAX_PARALLEL_REQUESTS: Final = 6


class MetricsQuery(NamedTuple):
    """The pods that one request asks for. An empty field does not restrict them."""

    namespace: str = ""
    labels: str = ""
    """A label selector, such as "app=web"."""
    name: str = ""

    @property
    def path(self) -> str:
        query = {"labelSelector": self.labels} if self.labels else {}
        if self.name:  # a field selector needs only the RBAC verb "list", and not "get"
            query["fieldSelector"] = f"metadata.name={self.name}"
        path = BY_TYPE[PodMetrics].list_url_path(namespace=self.namespace)
        return f"{path}?{urlencode(query)}" if query else path


MetricsReader = Callable[[Sequence[MetricsQuery]], Sequence[PodMetrics] | None]
"""`read_metrics` for one particular cluster."""


class _PodMetricsList(Struct, frozen=True):
    items: tuple[PodMetrics, ...]
    metadata: dict[str, object] = msgspec.field(default_factory=dict)


class _NoMetricsError(Exception):
    """Error for a list of metrics that is refused, late, too long or incomplete."""


def read_metrics(
    connect: Callable[[], ClusterConnection], queries: Sequence[MetricsQuery]
) -> list[PodMetrics] | None:
    """Return the metrics of all queries; None if any query fails or is late.

    A partial result is of no use, because it could lack a workload's busiest pod.
    """
    deadline = time.monotonic() + MAX_SECONDS
    metrics_per_query: list[list[PodMetrics]] = []

    def read_all() -> None:
        decode_errors = msgspec.DecodeError, UnicodeDecodeError, RecursionError
        failures = _NoMetricsError, NoAnswerError, KschedxError, *decode_errors
        with suppress(*failures), closing(connect()) as cluster:
            read = partial(_read_list, cluster, deadline)
            first = read(queries[0])  # a server that is down gets only this request
            rest = in_parallel(read, queries[1:], _MAX_PARALLEL_REQUESTS)
            metrics_per_query.extend([first, *rest])

    if not queries:
        return []
    # No timeout covers a credential plugin or the lookup of a name. So read in a thread, and stop
    # waiting for that thread.
    reader = Thread(target=read_all, daemon=True)
    reader.start()
    reader.join(deadline - time.monotonic())
    if not metrics_per_query:
        return None
    return list(chain.from_iterable(metrics_per_query))


def _read_list(
    cluster: ClusterConnection, deadline: float, query: MetricsQuery
) -> list[PodMetrics]:
    """Send one query. Raises _NoMetricsError unless the whole list arrives before the deadline."""
    if (seconds := deadline - time.monotonic()) <= 0:
        raise _NoMetricsError
    response = cluster.get(query.path, seconds=seconds)
    if response.status != HTTPStatus.OK:
        raise _NoMetricsError
    body = bytearray(response.body)
    for block in response.remaining_chunks:
        body += block
        if len(body) > _MAX_BYTES or time.monotonic() > deadline:
            raise _NoMetricsError
    metrics_list = msgspec.json.decode(body, type=_PodMetricsList)
    if metrics_list.metadata.get("continue"):
        raise _NoMetricsError
    return [item.without_metadata() for item in metrics_list.items if item.name and item.namespace]
