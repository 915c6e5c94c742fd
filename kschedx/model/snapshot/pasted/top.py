"""The table of `kubectl top pods`, also with -A, --containers or --show-swap."""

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
_ROW: Final = re.compile(r" *+((?:[\w.-]++ ++){1,3}?)(\d{1,9})m +(\d{1,9})Mi(?: +\S+)?", re.ASCII)


class UseRow(NamedTuple):
    """One row. A name that the text does not give is empty."""

    namespace: str
    pod: str
    container: str
    cpu_milli: int
    memory_mebibytes: int


def read_row(heading: re.Match[str], line: str, namespace: str) -> UseRow | None:
    """Read a row; None if the line is none. `namespace` is that of the command."""
    has_namespace, has_container = map(bool, heading.groups())
    row = _ROW.fullmatch(line)
    if row is None:
        return None
    names = row[1].split()
    most = 1 + has_namespace + has_container
    # With --containers, prometheus-adapter may add a row without a container for the whole pod.
    if not most - has_container <= len(names) <= most:
        return None
    namespace = names.pop(0) if has_namespace else namespace
    return UseRow(namespace, names[0], "".join(names[1:]), int(row[2]), int(row[3]))


def metrics_of(rows: Iterable[UseRow], pods: Iterable[Pod], default: str) -> Iterator[PodMetrics]:
    """Join the rows of each pod. A row without a namespace is about the only pod of its name."""
    places: dict[str, str] = {}
    for pod in pods:
        places[pod.name] = default if pod.name in places else pod.namespace
    by_pod = defaultdict[tuple[str, str], dict[str, list[UseRow]]](dict)
    for row in rows:
        namespace = row.namespace or places.get(row.pod, default)
        by_pod[row.pod, namespace].setdefault(row.container, []).append(row)
    for (name, namespace), by_container in by_pod.items():
        if len(by_container) > 1:  # the pod's sum would count them twice
            by_container.pop("", None)
        containers = tuple(map(_highest, by_container.values()))
        yield PodMetrics(metadata=ObjectMeta(name, namespace), containers=containers)


def _highest(samples: list[UseRow]) -> ContainerMetrics:
    cpu = max(each.cpu_milli for each in samples)
    memory = max(each.memory_mebibytes for each in samples)
    return ContainerMetrics(samples[0].container, {CPU: f"{cpu}m", MEMORY: f"{memory}Mi"})
