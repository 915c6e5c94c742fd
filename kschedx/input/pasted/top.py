"""Reads the pasted table of `kubectl top pods`, also with -A, --containers or --show-swap.

The rows become PodMetrics, so that kschedx can compare what pods request with what they really use,
even without access to the cluster.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.metrics import ContainerMetrics, PodMetrics
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY

HEADING: Final = re.compile(
    r" *(NAMESPACE +)?(POD +)?NAME +CPU\(cores\) +MEMORY\(bytes\)(?: +SWAP\(bytes\))?"
)
"""Pattern of the table's heading. Its groups are the optional columns of -A and --containers."""
_ROW: Final = re.compile(r" *+((?:[\w.-]++ ++){1,3}?)(\d{1,9})m +(\d{1,9})Mi(?: +\S+)?", re.ASCII)
"""Pattern of a row. Its groups are the one to three names, the millicores and the mebibytes."""


class TopRow(NamedTuple):
    """One row of `kubectl top pods`. A name that the text does not give is empty."""

    namespace: str
    pod: str
    container: str
    cpu_milli: int
    memory_mebibytes: int


def read_row(heading: re.Match[str], line: str, namespace: str) -> TopRow | None:
    """Read a row of the table with this heading; None if the line is no such row.

    `namespace` is that of the command, for a table without the column NAMESPACE.
    """
    has_namespace, has_container = map(bool, heading.groups())
    row = _ROW.fullmatch(line)
    if row is None:
        return None
    names = row[1].split()
    # With --containers, prometheus-adapter may add a row without a container for the whole pod.
    min_names = 2 if has_namespace else 1
    max_names = min_names + 1 if has_container else min_names
    if not min_names <= len(names) <= max_names:
        return None
    if has_namespace:
        namespace = names.pop(0)
    container = names[1] if len(names) > 1 else ""
    return TopRow(namespace, names[0], container, int(row[2]), int(row[3]))


def metrics_of(
    rows: Iterable[TopRow], pods: Iterable[Pod], default_namespace: str
) -> Iterator[PodMetrics]:
    """Join the rows of each pod into its PodMetrics.

    A row without a namespace is about the only pod of that name in `pods`. If there are several or
    none, it gets the `default_namespace`.
    """
    namespace_by_name: dict[str, str] = {}
    for pod in pods:
        is_ambiguous = pod.name in namespace_by_name
        namespace_by_name[pod.name] = default_namespace if is_ambiguous else pod.namespace
    by_pod = defaultdict[tuple[str, str], dict[str, list[TopRow]]](dict)
    for row in rows:
        namespace = row.namespace or namespace_by_name.get(row.pod, default_namespace)
        by_pod[row.pod, namespace].setdefault(row.container, []).append(row)
    for (name, namespace), by_container in by_pod.items():
        if len(by_container) > 1:  # a row for the whole pod would count its containers twice
            by_container.pop("", None)
        containers = tuple(map(_peak_usage, by_container.values()))
        yield PodMetrics(metadata=ObjectMeta(name, namespace), containers=containers)


def _peak_usage(samples: list[TopRow]) -> ContainerMetrics:
    """Return the highest CPU and memory in the rows of one container, from several tables."""
    cpu = max(sample.cpu_milli for sample in samples)
    memory = max(sample.memory_mebibytes for sample in samples)
    return ContainerMetrics(samples[0].container, {CPU: f"{cpu}m", MEMORY: f"{memory}Mi"})
