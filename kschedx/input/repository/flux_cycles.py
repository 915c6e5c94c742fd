"""Finds the Kustomizations and HelmReleases of Flux that wait for each other through `dependsOn`.

A dependency has the kind of the object that names it, and is in the same cluster. One that the
repository lacks may come from elsewhere, so only a cycle is a certain fault.

Upstream: checkDependencies in fluxcd/kustomize-controller and fluxcd/helm-controller.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from graphlib import CycleError, TopologicalSorter
from typing import Final, NamedTuple

from kschedx.base.nested_values import mappings_in_list, text_at
from kschedx.input.files.gitops_objects import Conflict
from kschedx.input.repository.builds import Name
from kschedx.input.repository.rendering import Declaration, Rendering

_KINDS: Final = ("HelmRelease", "Kustomization")


class _Object(NamedTuple):
    cluster: str
    """The cluster that stores the object, which need not be the one that it deploys to."""
    name: Name


class Cycle(NamedTuple):
    """Objects of which each depends on the next, and the last on the first."""

    members: Sequence[tuple[Name, Declaration]]
    """The name of each object's build, with its declaration."""
    conflict: Conflict
    """The fault, as that of the first member."""


def dependency_cycles(
    declarations: Iterable[tuple[Name, Declaration]], rendering: Rendering, namespace: str
) -> Iterator[Cycle]:
    """Yield each cycle once. `namespace` is that of the objects that state none."""
    found = [
        (_object_of(declaration, rendering, namespace), name, declaration)
        for name, declaration in declarations
        if declaration.item.name.kind in _KINDS
    ]
    # Two objects of one name are meant for two clusters, and nothing shows which is depended on.
    counts = Counter(key for key, _, _ in found)
    declared = {
        key: (name, declaration)
        for key, name, declaration in found
        if counts[key] == 1 and declaration.item.is_checkable
    }
    graph = {
        key: sorted(declared.keys() & set(_dependencies(key, declaration)))
        for key, (_, declaration) in declared.items()
    }
    for cycle in _cycles_in(graph):
        yield Cycle([declared[key] for key in cycle], _conflict([key.name for key in cycle]))


def _object_of(declaration: Declaration, rendering: Rendering, namespace: str) -> _Object:
    name = declaration.item.name
    parent = rendering.builds.get(declaration.parent_build)
    cluster = parent.destination if parent else ""
    return _Object(cluster, name._replace(namespace=name.namespace or namespace))


def _dependencies(key: _Object, declaration: Declaration) -> Iterator[_Object]:
    for dependency in mappings_in_list(declaration.item.spec.get("dependsOn")):
        # The expression replaces the test for Ready, and so may hold for an object that waits.
        if not dependency.get("readyExpr"):
            namespace = text_at(dependency, "namespace") or key.name.namespace
            yield _Object(key.cluster, Name(key.name.kind, namespace, text_at(dependency, "name")))


def _cycles_in(graph: Mapping[_Object, Sequence[_Object]]) -> list[tuple[_Object, ...]]:
    """Return the shortest cycle through each edge. Each begins with its lowest name."""
    with suppress(CycleError):
        TopologicalSorter(graph).prepare()
        return []
    cycles = set()
    for end in graph:
        for start in graph[end]:
            if path := _shortest_path(graph, start, end):
                first = path.index(min(path))
                cycles.add((*path[first:], *path[:first]))
    return sorted(cycles)


def _shortest_path(
    graph: Mapping[_Object, Sequence[_Object]], start: _Object, end: _Object
) -> tuple[_Object, ...]:
    """Return the objects from `start` to `end`, both included; none if there is no such path."""
    paths: list[tuple[_Object, ...]] = [(start,)]
    seen = {start}
    for path in paths:  # the list grows while it is read
        if path[-1] == end:
            return path
        further = [key for key in graph[path[-1]] if key not in seen]
        seen.update(further)
        paths.extend((*path, key) for key in further)
    return ()


def _conflict(names: Sequence[Name]) -> Conflict:
    has_one_namespace = len({name.namespace for name in names}) == 1
    words = [name.name if has_one_namespace else f"{name.namespace}/{name.name}" for name in names]
    chain = ", which depends on ".join((*words[1:], words[0]))
    why = f"forms a cycle: {words[0]} depends on {chain if words[1:] else 'itself'}"
    return Conflict(("spec", "dependsOn"), why, subject=" ".join(words), is_endless_wait=True)
