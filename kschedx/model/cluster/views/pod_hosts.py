"""Finds the nodes on which given pods of a namespace are, so that the pods can be removed.

A simulation asks once about each state of the cluster, and then a search is cheapest. A test of the
next restart asks about one state for each workload, and then an index is.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property

from kschedx.base.caching import cached_for_last
from kschedx.model.cluster.views.pod_view import PodView


class _Hosts:
    def __init__(self, by_node: Mapping[str, Iterable[PodView]]) -> None:
        self._by_node = by_node
        self._was_searched = False

    def of(self, keys: Collection[str]) -> Sequence[str]:
        if self._was_searched and len(keys) == 1:
            [key] = keys
            return self._by_key.get(key, ())
        self._was_searched = True
        return [name for name, pods in self._by_node.items() for pod in pods if pod.key in keys]

    @cached_property
    def _by_key(self) -> Mapping[str, Sequence[str]]:
        by_key = defaultdict[str, list[str]](list)
        for name, pods in self._by_node.items():
            for pod in pods:
                by_key[pod.key].append(name)
        return by_key


_hosts_in = cached_for_last(_Hosts)


def hosts_of(keys: Collection[str], by_node: Mapping[str, Iterable[PodView]]) -> Sequence[str]:
    """Return the name of the node of each pod with one of these keys, in the order of `by_node`."""
    return _hosts_in(by_node).of(keys)
