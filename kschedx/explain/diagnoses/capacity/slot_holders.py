"""Finds the group of pods that holds most of the pod slots on full nodes."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.cluster.ownership import is_one_per_node
from kschedx.explain.evidence import Evidence

_MIN_PODS: Final = 10
"""A smaller group is no sign of a leak, even if it fills a small node."""
_MAX_NODES: Final = 20
"""The number of nodes whose pods are counted, which keeps large clusters fast."""


class SlotHolders(Record):
    """Pods of one namespace that have an owner, a name prefix or a label in common."""

    words: str
    """What the pods have in common, such as "of Deployment web" or "named solver-*"."""
    pods: Sequence[Pod]
    total: int
    """The number of all pods on the nodes that were counted."""
    nodes: int
    """The number of nodes that were counted."""
    selector: str = ""


def slot_holders(nodes: Sequence[str], evidence: Evidence) -> SlotHolders | None:
    """Return the group that holds more than half of the nodes' slots; None if there is none."""
    nodes = nodes[:_MAX_NODES]
    pods = [own.pod for name in nodes for own in evidence.cluster.nodes[name].pods]
    movable = [pod for pod in pods if not is_one_per_node(pod)]

    def by_owner(pod: Pod) -> Iterator[str]:
        if pod.metadata.controller is not None:
            yield evidence.workload_of(pod)

    ways: tuple[tuple[str, Callable[[Pod], Iterator[str]]], ...] = (
        ("of {}", by_owner),
        ("named {}-*", _prefixes),
        ("with the label {}", _labels),
    )
    for words, keys_of in ways:
        groups: dict[tuple[str, str], list[Pod]] = {}
        for pod in movable:
            for key in keys_of(pod):
                groups.setdefault((key, pod.namespace), []).append(pod)
        most = [key for key, own in groups.items() if len(own) * 2 > len(pods)]
        if most := [key for key in most if len(groups[key]) >= _MIN_PODS]:
            best = max(most, key=lambda key: (len(key[0]), key))  # the longest says the most
            selector = best[0] if keys_of is _labels else ""
            return SlotHolders(words.format(best[0]), groups[best], len(pods), len(nodes), selector)
    return None


def _prefixes(pod: Pod) -> Iterator[str]:
    parts = pod.name.split("-")
    return ("-".join(parts[:end]) for end in range(1, len(parts)))


def _labels(pod: Pod) -> Iterator[str]:
    return (f"{key}={value}" for key, value in pod.metadata.labels.items())
