"""Sorts the builds of a repository into clusters."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from itertools import combinations
from typing import Any, Final

from kschedx.base.errors import UsageError
from kschedx.base.record import Record
from kschedx.base.words import join_names, printable
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.builds import Build, Name, Unreachable
from kschedx.model.repository.environments import environments
from kschedx.model.repository.flux import prunes_when_removed
from kschedx.model.repository.kustomize import KustomizeBuild
from kschedx.model.repository.rendering import Output, Rendering
from kschedx.model.repository.repository import Rendered, Repository
from kschedx.model.repository.roots import FILE, FOLDER, Root
from kschedx.model.repository.tree import is_below
from kschedx.model.snapshot.files.manifests import (
    has_pods,
)
from kschedx.model.snapshot.files.unrendered import CHART, HELMFILE, KUSTOMIZATION

_MAX_CHOICES: Final = 6


class Part(Record):
    """A build that a cluster gets."""

    rendered: Rendered
    name: Name


class ClusterBuilds(Record):
    """The builds that are deployed together. With a base, only those that the change touches."""

    name: str
    parts: tuple[Part, ...]
    destination: str = ""

    @property
    def prunes(self) -> bool | None:
        """Whether all its builds delete what they no longer have; None if unknown."""
        of_all = set[bool | None]()
        of_losing = set[bool | None]()
        for part in self.parts:
            old = part.rendered.old
            new = part.rendered.new
            name = part.name
            if old is None or not _has_own_objects(old, name):
                continue
            prunes = _prunes(old, new, name)
            of_all.add(prunes)
            if _object_names(old, name) - _object_names(new, name):
                of_losing.add(prunes)
        # A build that loses nothing, such as a folder with an edited Application, does not count.
        ways = of_losing or of_all
        return ways.pop() if len(ways) == 1 else None


def _prunes(old: Rendering, new: Rendering, name: Name) -> bool | None:
    """Return whether a build of the base deletes what the change takes from it; None if unknown."""
    before = old.builds[name].prunes
    if name not in new.builds:
        is_of_flux = name.kind == "Kustomization"
        return prunes_when_removed(old.declarations[name].item) if is_of_flux else before
    after = new.builds[name].prunes
    # The tool may sync the objects before or after the changed declaration reaches the cluster.
    if before or before == after:
        return before
    # Argo CD goes on tracking an object that it has not pruned, so its next sync deletes it.
    return True if after and name.kind == "Application" else None


def _object_names(rendering: Rendering, build: Name) -> set[Name]:
    return {item.name for item in rendering.outputs.get(build, Output()).items}


def _has_own_objects(rendering: Rendering, name: Name) -> bool:
    """Return whether a build has objects, other than a folder's that Flux deploys as well."""
    items = rendering.outputs.get(name, Output()).items
    if name.kind != FOLDER:
        return bool(items)
    of_flux = (build for key, build in rendering.builds.items() if key.kind == "Kustomization")
    deployed = {path for build in of_flux for path in build.used}
    return any(item.source is None or item.source.file not in deployed for item in items)


def clusters_of(
    repository: Repository,
    roots: Sequence[Rendered],
    namespace: str,
    *,
    as_one: bool,
    destination: str | None,
) -> list[ClusterBuilds]:
    """Return a cluster for each root, destination and environment, or `as_one` a single one.

    `namespace` is that of the objects which state none.

    Raises UsageError if that would mix the manifests of several clusters.
    """
    groups: dict[tuple[str, str], list[Part]] = {}
    for rendered in roots:
        for name in rendered.touched():
            build = rendered.new.builds.get(name) or (rendered.old or rendered.new).builds[name]
            if destination in (None, build.destination or "in-cluster") or _is_for_any(build):
                key = rendered.root.folder, build.destination
                groups.setdefault(key, []).append(Part(rendered, name))
    _require_destination(roots, destination, is_needed=as_one)
    if as_one:
        _require_one_cluster(repository, roots)
        return [ClusterBuilds("", tuple(part for parts in groups.values() for part in parts))]
    clusters = []
    for (root_folder, to), parts in groups.items():
        for folder, own_parts in _without_rivals(root_folder, parts, namespace):
            shown = repository.shown(folder)
            clusters.append(ClusterBuilds(f"{shown} ({to})" if to else shown, own_parts, to))
    return clusters or [ClusterBuilds("", ())]


def _without_rivals(
    root_folder: str, parts: Sequence[Part], namespace: str
) -> Iterator[tuple[str, tuple[Part, ...]]]:
    """Yield the parts of a root, with a folder as their name: once, or for each environment."""
    is_plain = all(part.name.kind == FOLDER for part in parts)
    has_several = is_plain and len(parts) > 1
    objects = {part.name.name: _objects_of(part, namespace) for part in parts if has_several}
    found = environments(objects)
    if not found:
        yield root_folder, tuple(parts)
    for environment in found:
        own_parts = (part for part in parts if part.name.name in environment.folders)
        yield environment.name, tuple(own_parts)


def _objects_of(part: Part, namespace: str) -> dict[Hashable, Any]:
    """Return the objects of a plain folder, now and in the base, by what identifies them."""
    objects: dict[Hashable, Any] = {}
    for version, rendering in enumerate((part.rendered.new, part.rendered.old)):
        output = rendering.outputs.get(part.name, Output()) if rendering else Output()
        for item in output.items:
            if name := text_at(item.value, "metadata.name"):
                key = version, item.group, item.name.kind, item.name.namespace or namespace, name
                objects[key] = item.value
    return objects


def _is_for_any(build: Build) -> bool:
    """Return whether a build is a set whose Applications may be for any cluster."""
    return isinstance(build, Unreachable) and build.name.kind == "ApplicationSet"


def variants_of_named(repository: Repository, roots: Sequence[Rendered]) -> list[Root]:
    """Return the roots below a kustomization that the user has named, which overlay its files."""
    own = (each for each in roots if each.root.tool == KUSTOMIZATION)
    named = [each for each in own if each.root.folder in repository.named]
    return [
        each.root
        for each in roots
        if each.root.folder not in repository.named
        for outer in named
        if is_below(each.root.folder, outer.root.folder)
        and not _marks(repository, each).isdisjoint(_marks(repository, outer) | _files(outer))
    ]


def _files(rendered: Rendered) -> set[str]:
    return {path for build in rendered.new.builds.values() for path in build.origins}


def _require_destination(roots: Sequence[Rendered], given: str | None, *, is_needed: bool) -> None:
    builds = (
        build
        for each in roots
        for name, build in each.new.builds.items()
        if name in each.new.declarations and not (build.may_declare_builds or _is_for_any(build))
    )
    known = sorted({build.destination or "in-cluster" for build in builds})
    hint = printable(f"--destination takes {join_names(known, 'or')}") if known else None
    if given is not None and given not in known:
        problem = printable(f"nothing in the input has the destination {given}")
        raise UsageError("no-such-destination", problem, hint=hint)
    if is_needed and given is None and known[1:]:
        problem = f"the input is for {len(known)} clusters, but the check is against one"
        raise UsageError("several-clusters", problem, hint=hint)


def _require_one_cluster(repository: Repository, roots: Sequence[Rendered]) -> None:
    """Raise UsageError if two roots have the same workload or build, or overlay the same one."""
    marks = {each.root: _marks(repository, each) for each in roots}
    clashing = (pair for pair in combinations(marks, 2) if marks[pair[0]] & marks[pair[1]])
    if pair := next(clashing, None):
        others = (root for root in marks if marks[root] & marks[pair[0]])
        folders = [repository.shown(root.folder) for root in others][:_MAX_CHOICES]
        raise UsageError(
            "several-clusters",
            printable(f"{join_names(folders)} are for different clusters, but one is read"),
            hint="name only the folders of that cluster, or use --no-cluster",
        )


def _marks(repository: Repository, rendered: Rendered) -> set[Name | str]:
    """Return what two roots cannot both have if they are for the same cluster."""
    new = rendered.new
    marks = set[Name | str](rendered.new.declarations)
    for name, build in new.builds.items():
        items = () if name.kind == FOLDER else new.outputs.get(name, Output()).items
        marks.update(item.name for item in items if "template" in item.spec)
        is_found = name.kind == KUSTOMIZATION and name.name not in repository.named
        if isinstance(build, KustomizeBuild) and is_found:
            files = (file for file in build.files.values() if file.origin in build.resources)
            marks.update(file.origin for file in files if has_pods(file.content))
    return marks


def shown_name(repository: Repository, name: Name) -> Name:
    """Return the name of a build, with its path as the user would write it."""
    is_path = name.kind in (CHART, KUSTOMIZATION, HELMFILE, FILE, FOLDER)
    return name._replace(name=repository.shown(name.name)) if is_path else name
