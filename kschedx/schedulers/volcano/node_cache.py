"""A cache of per-node results, each valid until the pods on its node change."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Mapping, Set
from typing import Any, TypeVar

from kschedx.schedulers.volcano.nodes import NodeInfo

T = TypeVar("T")


class SessionCache:
    """A cache of per-node results during one session."""

    def __init__(self, nodes: Mapping[str, NodeInfo]) -> None:
        self._nodes = nodes
        self._changes: list[NodeInfo] = []
        """A log of the nodes whose pods have changed, in order."""
        self._positions: dict[Hashable, int] = {}
        """The length of the log when the results of each cache key were last updated."""
        self._answers: dict[Hashable, dict[str, Any]] = defaultdict(dict)
        self._groups: dict[Hashable, dict[float, set[str]]] = defaultdict(dict)

    def invalidate(self, node: NodeInfo) -> None:
        self._changes.append(node)

    def _outdated(self, question: Hashable) -> Iterator[NodeInfo]:
        """Yield the nodes that have no valid result under this cache key."""
        then = self._positions.get(question)
        yield from self._nodes.values() if then is None else dict.fromkeys(self._changes[then:])
        self._positions[question] = len(self._changes)

    def of_each_node(
        self, question: Hashable, ask: Callable[[NodeInfo], T | None]
    ) -> Mapping[str, T]:
        """Return the results of `ask(node)` that are not None, by node name, in any order.

        Results are cached under the key `question`, and recomputed only for nodes whose pods have
        changed. Calls with the same key must therefore pass equivalent functions.
        """
        answers = self._answers[question]
        for node in self._outdated(question):
            answer = ask(node)
            if answer is None:
                answers.pop(node.name, None)
            else:
                answers[node.name] = answer
        return answers

    def by_score(
        self, question: Hashable, ask: Callable[[NodeInfo], float | None]
    ) -> Mapping[float, Set[str]]:
        """Return the names of the nodes, grouped by the result of `ask(node)` unless it is None.

        Results are cached as in `of_each_node`.
        """
        scores, groups = self._answers[question], self._groups[question]
        for node in self._outdated(question):
            old, new = scores.get(node.name), ask(node)
            if old is not None:
                groups[old].remove(node.name)
                if not groups[old]:
                    del groups[old]
            scores[node.name] = new
            if new is not None:
                groups.setdefault(new, set()).add(node.name)
        return groups
