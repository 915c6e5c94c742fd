"""Renders the builds of one root, and those that their objects declare, as far as needed."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.repository import application_sets, argo_cd, flux, flux_releases, flux_sources
from kschedx.model.repository.builds import Build, Item, Name, Unreachable
from kschedx.model.repository.context import BuildTools, Context, NotYetError
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.kustomize import KustomizeBuild
from kschedx.model.repository.problems import (
    ExcludedError,
    NotRenderedError,
    OutOfReachError,
    RenderError,
)
from kschedx.model.repository.references import folders_of, watched_files
from kschedx.model.repository.source_fields import require_read
from kschedx.model.repository.tree import Tree
from kschedx.model.repository.unknown_values import has_only_defaults, with_one_blank_filled
from kschedx.model.snapshot.custom_resources import mappings_in_list
from kschedx.model.snapshot.files.sources import ENCRYPTED
from kschedx.model.snapshot.snapshot import Source

DECLARATIONS: Final[Mapping[tuple[str, str], Callable[[Item, Source, Context], list[Build]]]] = {
    ("argoproj.io", "Application"): argo_cd.application,
    ("argoproj.io", "ApplicationSet"): application_sets.application_set,
    ("helm.toolkit.fluxcd.io", "HelmRelease"): flux_releases.helm_release,
    ("kustomize.toolkit.fluxcd.io", "Kustomization"): flux.kustomization,
}
"""The functions that turn an object into builds, by its API group and kind."""
_LOOKED_UP: Final = (
    *("ConfigMap", "Secret", "ArtifactGenerator"),
    *("GitRepository", "HelmChart", "HelmRepository", "OCIRepository"),
)
"""The kinds that a declaration can refer to."""
_MAX_BUILDS: Final = 10_000


class Output(Record):
    """What a build has given."""

    items: Sequence[Item] = ()
    error: NotRenderedError | None = None


class Declaration(Record):
    """An object that stands for builds, and the builds that it depends on."""

    item: Item
    parent: Name
    providers: tuple[Name, ...] = ()
    """The builds with the objects that it refers to."""


class Renderer:
    """Runs builds on all cores, each only once."""

    def __init__(self, tools: BuildTools, sources: Callable[[Tree, Name], Item | None]) -> None:
        self.tools = tools
        self.sources = sources
        """`sources` finds a source of Flux anywhere in the repository."""
        self._outputs: dict[Hashable, Output] = {}

    def outputs(self, builds: Sequence[Build]) -> list[Output]:
        if not builds:
            return []
        new = {build.key: build for build in builds if build.key not in self._outputs}
        pool = ThreadPoolExecutor(os.cpu_count())
        try:
            self._outputs.update(zip(new, pool.map(self._output, new.values()), strict=True))
        finally:
            pool.shutdown(cancel_futures=True)
        return [self._outputs[build.key] for build in builds]

    def _output(self, build: Build) -> Output:
        try:
            return Output(build.objects(self.tools.downloads))
        except NotRenderedError as error:
            return Output(error=error)


class Rendering:
    """The builds of one root in one version of the repository.

    A build runs only if it is asked for, if it may declare further builds, or if it may have an
    object that a declaration refers to.
    """

    def __init__(self, renderer: Renderer, tree: Tree, roots: Sequence[Build]) -> None:
        self.tree = tree
        self._renderer = renderer
        self.builds = {build.name: build for build in roots}
        self.outputs: dict[Name, Output] = {}
        self.declarations: dict[Name, Declaration] = {}
        """For each build but the roots, the object that declares it."""
        self.declaring_files: set[str] = set()
        """The files that the declarations come from."""
        self._waiting: dict[Name, Declaration] = {}
        self._objects: dict[tuple[str, str], list[tuple[Name, Item]]] = {}
        self._absent: set[Name] = set()
        self._deployed_root: Name | None = None
        self.run(())

    @property
    def pending(self) -> list[Build]:
        return [build for name, build in self.builds.items() if name not in self.outputs]

    def run_all(self) -> None:
        while pending := self.pending:
            self.run(pending)

    def run(self, builds: Iterable[Build]) -> None:
        """Run these builds, and all that are needed to know the builds which they declare."""
        due = list(builds)
        while True:
            self._add(due)
            missing = self._prepare()
            due = [b for b in self.pending if b.may_declare_builds or _may_have(b, missing)]
            if not due and not missing:
                return
            if not due:  # one at a time, as the builds that wait for it may have the others
                self._absent.add(min(missing, key=lambda name: name.name != flux_sources.OWN_NAME))

    def chain(self, name: Name) -> list[Name]:
        """Return a build and all that it depends on, the nearest first."""
        chain = [name]
        for each in chain:
            if declaration := self.declarations.get(each):
                more = dict.fromkeys((declaration.parent, *declaration.providers))
                chain += (other for other in more if other not in chain and other in self.builds)
        return chain

    def _add(self, builds: Sequence[Build]) -> None:
        for build, output in zip(builds, self._renderer.outputs(builds), strict=True):
            self.outputs[build.name] = self._unless_from_blanks(build, output)
            for item in output.items:
                for name in _names_to_find(item):
                    self._objects.setdefault((item.name.kind, name), []).append((build.name, item))
                if (item.group, item.name.kind) in DECLARATIONS:
                    self._declare(Declaration(item, build.name))

    def _unless_from_blanks(self, build: Build, output: Output) -> Output:
        """Turn a failure into a doubt, if an empty default of an outer chart causes it."""
        if type(output.error) is not RenderError or not isinstance(build, HelmBuild):
            return output
        for outer in self.chain(build.name)[1:]:
            for filled in with_one_blank_filled(self.builds[outer]):
                trial = Rendering(self._renderer, self.tree, [filled])
                trial.run([filled])
                # The name of the build may depend on the value.
                charts = [each for each in trial.builds.values() if isinstance(each, HelmBuild)]
                twins = [e for e in charts if (e.source, e.chart) == (build.source, build.chart)]
                errors = [str(each.error) for each in self._renderer.outputs(twins)]
                if errors and str(output.error) not in errors:
                    why = f"with an empty default of {outer}, {output.error}"
                    return Output(error=OutOfReachError(why))
        return output

    def _declare(self, new: Declaration) -> None:
        """Take a declaration. One that deploys itself is seen twice, but counts once."""
        name = new.item.name
        parent = self.builds[new.parent]
        self.declaring_files.add((new.item.source or parent.source).file)
        first = self._waiting.get(name) or self.declarations.get(name)
        if first is None:
            self._waiting[name] = new
            return
        is_same = first.item.spec == new.item.spec
        is_same |= first.parent != new.parent and first.item.source == new.item.source
        if not is_same or self.builds.get(first.parent, parent).destination != parent.destination:
            names = (name._replace(name=f"{name.name} ({number})") for number in count(2))
            self._waiting[next(n for n in names if n not in {*self.builds, *self._waiting})] = new

    def _prepare(self) -> list[Name]:
        """Turn the waiting declarations into builds. Return the objects that the rest needs."""
        missing: dict[Name, None] = {}
        for name in list(self._waiting):
            if name not in self._waiting:
                continue
            declaration = self._waiting[name]
            providers = list[Name]()
            try:
                builds = self._builds(name, declaration, providers)
            except NotYetError as error:
                missing[error.name] = None
                continue
            del self._waiting[name]
            for build in builds:
                self.builds[build.name] = build
                self.declarations[build.name] = replace(declaration, providers=tuple(providers))
                if self._deploys_root(build, declaration.parent):
                    self._replace_root(declaration.parent, build.name)
                    return self._prepare()
        return list(missing)

    def _builds(self, name: Name, declaration: Declaration, providers: list[Name]) -> list[Build]:
        item = declaration.item
        parent = self.builds.get(declaration.parent)
        source = item.source or (parent.source if parent else Source(""))
        tools = self._renderer.tools
        notes: list[str] = []
        try:
            self._require_renderable(name, item, source)
            context = Context(self.tree, tools, partial(self._find, providers), notes.append)
            builds = DECLARATIONS[item.group, item.name.kind](item, source, context)
        except NotRenderedError as error:
            is_watched = tools.has_base and not isinstance(error, ExcludedError)
            files = watched_files(item, self.tree, tools) if is_watched else {}
            to = argo_cd.destination_of(item.spec) or flux.destination_of(item.spec)
            why = _unless_from_defaults(error, parent)
            build = Unreachable(name=name, source=source, error=why, declaration=item.spec)
            builds = [replace(build, files=files, destination=to)]
        inherited = parent.destination if parent else ""
        return [
            replace(build, destination=build.destination or inherited, notes=(*build.notes, *notes))
            for build in builds
        ]

    def _require_renderable(self, name: Name, item: Item, source: Source) -> None:
        tools = self._renderer.tools
        folders = folders_of(item.spec)
        if tools.is_excluded(source.file) or (folders and all(map(tools.is_excluded, folders))):
            raise ExcludedError("it is excluded")
        if len(self.builds) > _MAX_BUILDS:
            raise RenderError(f"the repository has more than {_MAX_BUILDS:,} builds")
        if "sops" in item.value:
            raise OutOfReachError(ENCRYPTED)
        if name != item.name:
            raise OutOfReachError(f"another {name.kind} has the same name")
        require_read(name.kind, item.spec)
        if not item.is_known:
            raise OutOfReachError(item.doubt)

    def _deploys_root(self, build: Build, parent: Name) -> bool:
        """Return whether the build is Flux's own way to render the root that declares it."""
        root = self.builds.get(parent)
        if (
            parent in self.declarations
            or self._deployed_root
            or not isinstance(root, KustomizeBuild)
        ):
            return False
        return bool(root.own_file) and root.own_file in build.origins

    def _replace_root(self, root: Name, successor: Name) -> None:
        """Forget what the root has declared, since its successor has that with the variables."""
        self._deployed_root = root
        self._waiting = {}
        self.outputs[root] = Output()
        self.declaring_files = {self.builds[successor].source.file}
        for name in [name for name in self.declarations if name != successor]:
            del self.builds[name], self.declarations[name]
            self.outputs.pop(name, None)

    def _find(self, providers: list[Name], name: Name) -> Item | None:
        for build, item in reversed(self._objects.get((name.kind, name.name), ())):
            if item.name.namespace in (name.namespace, "") or not name.namespace:
                providers.append(build)
                return item
        if name not in self._absent:
            raise NotYetError(name)
        return None if name.kind in _LOOKED_UP[:2] else self._renderer.sources(self.tree, name)


def _unless_from_defaults(error: NotRenderedError, parent: Build | None) -> NotRenderedError:
    """Turn the failure of a declaration into a doubt, if its chart may be installed with values."""
    if has_only_defaults(parent) and type(error) is RenderError:
        return OutOfReachError(f"with the default values of its chart, {error}")
    return error


def _names_to_find(item: Item) -> Iterator[str]:
    if item.name.kind == "ArtifactGenerator":  # it is looked up by its artifacts
        yield from (str(each.get("name")) for each in mappings_in_list(item.spec.get("artifacts")))
    elif item.name.kind in _LOOKED_UP:
        yield item.name.name


def _may_have(build: Build, names: Iterable[Name]) -> bool:
    """Return whether the build's files may give one of these objects."""
    return any(
        build.mentions(
            rf"""(?i:^kind: *["']?{name.kind}\b|{name.kind}Generator)""",
            re.escape(re.sub(r"-[a-z0-9]{10}$", "", name.name)),  # a generator adds a hash
        )
        for name in names
        if name.kind in _LOOKED_UP
    )


def run_changed(
    new: Rendering, old: Rendering, changed_charts: Callable[[], Iterable[str]]
) -> None:
    """Run the builds of two versions that differ, and no others unless they have to be known.

    `changed_charts` gives the names of the folders of the charts that differ.
    """
    while True:
        changed = [_differing(new, old), _differing(old, new)]
        if not any(changed):
            changed = _with_changed_releases(new, old, changed_charts)
        if not any(changed):
            return
        new.run(changed[0])
        old.run(changed[1])


def _differing(one: Rendering, other: Rendering) -> list[Build]:
    """Return the pending builds of one version that the other lacks, or has run already."""
    twins = ((build, other.builds.get(build.name)) for build in one.pending)
    return [b for b, twin in twins if not twin or not twin.is_like(b) or b.name in other.outputs]


def _with_changed_releases(
    new: Rendering, old: Rendering, changed_charts: Callable[[], Iterable[str]]
) -> list[list[Build]]:
    """Return the unchanged builds whose HelmReleases may use a chart or an object that differs."""
    with_releases = [build for build in new.pending if build.mentions(r"kind\W+HelmRelease")]
    if not with_releases:
        return []
    before, after = (
        {item.name: item.value for output in each.outputs.values() for item in output.items}
        for each in (old, new)
    )
    different = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    words = [name.name for name in different if name.kind in _LOOKED_UP]
    patterns = [rf"\b{re.escape(word)}\b" for word in (*words, *changed_charts())]
    if any(build.mentions(r"kind\W+(HelmChart|ExternalArtifact)") for build in with_releases):
        patterns += [r"kind\W+(HelmChart|ExternalArtifact)" for _ in patterns[:1]]
    return [[build for build in with_releases if any(map(build.mentions, patterns))], []]
