"""Renders one outermost folder of a repository, and follows the GitOps objects in its output.

A *build* is one run of kustomize or Helm, or a set of plain manifests. Its output may contain
*declarations*: objects of Flux or Argo CD that stand for further builds. For example, the
kustomization in `clusters/prod` gives a Flux Kustomization, whose build gives a HelmRelease, whose
build gives a Deployment. The builds at the start of such a chain are the *roots*.

`Rendering` follows these chains for one version of the repository. Running a build is slow, so
`run_changed_builds` runs only the builds that differ between two versions.

OutOfReachError means that kschedx cannot know an output, and RenderError that rendering fails.
`type(error) is RenderError` leaves out its subclasses, a syntax error and a missing program, for
which no values can be to blame.
"""

import os
import re
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from typing import Any, Final

from kschedx.base.nested_values import mappings_in_list
from kschedx.base.record import Record, replace
from kschedx.input.files.sources import ENCRYPTED
from kschedx.input.repository import application_sets, argo_cd, flux, flux_releases, flux_sources
from kschedx.input.repository.builds import Build, BuildGap, Item, Name, UnrenderableBuild
from kschedx.input.repository.context import BuildTools, Context, NotYetError
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.kustomize import KustomizeBuild
from kschedx.input.repository.problems import (
    ExcludedError,
    NotRenderedError,
    OutOfReachError,
    RenderError,
)
from kschedx.input.repository.references import declared_folders, watched_files
from kschedx.input.repository.source_fields import require_known_fields
from kschedx.input.repository.tree import Tree
from kschedx.input.repository.unknown_values import has_only_defaults, with_one_empty_default_filled
from kschedx.model.snapshot.snapshot import Source

BUILDS_BY_DECLARATION_KIND: Final[Mapping[str, Callable[[Item, Source, Context], list[Build]]]] = (
    frozendict()
    | {
        "Application": argo_cd.builds_of_application,
        "ApplicationSet": application_sets.builds_of_application_set,
        "HelmRelease": flux_releases.builds_of_helm_release,
        "Kustomization": flux.builds_of_kustomization,
    }
)
"""The functions that turn a declaration into builds. GITOPS_KINDS says what a declaration is."""
_VALUE_KINDS: Final = ("ConfigMap", "Secret")
"""The kinds from which a declaration can take values or variables."""
_REFERABLE_KINDS: Final = (
    *_VALUE_KINDS,
    "ArtifactGenerator",
    "GitRepository",
    "HelmChart",
    "HelmRepository",
    "OCIRepository",
)
"""The kinds that a declaration can refer to."""
_MAX_BUILDS: Final = 10_000
_GIVE_VALUES: Final = "name the outer chart, and give its values with --values FILE"


class BuildOutput(Record):
    """The result of running a build: its objects, or the error that says why it has none."""

    items: Sequence[Item] = ()
    error: NotRenderedError | None = None

    @property
    def gaps(self) -> tuple[BuildGap, ...]:
        """What the rendering could not check, such as values against a schema that is elsewhere."""
        return tuple(dict.fromkeys(item.gap for item in self.items if item.gap))


class Declaration(Record):
    """An object that stands for builds, such as a HelmRelease, with the builds that it needs."""

    item: Item
    parent_build: Name
    """The build whose output contains `item`."""
    providers: tuple[Name, ...] = ()
    """The builds that produce the objects which `item` refers to, such as a ConfigMap of values."""


class Renderer:
    """Runs builds in parallel, and caches their outputs so that no build runs twice."""

    def __init__(self, tools: BuildTools, sources: Callable[[Tree, Name], Item | None]) -> None:
        self.tools = tools
        self.find_flux_source = sources
        """Finds a source of Flux, such as a GitRepository, in any file of the repository."""
        self._outputs: dict[Hashable, BuildOutput] = {}

    def outputs(self, builds: Sequence[Build]) -> list[BuildOutput]:
        """Return the output of each build, after running those that have not run yet."""
        if not builds:
            return []
        not_run = {build.key: build for build in builds if build.key not in self._outputs}
        pool = ThreadPoolExecutor(os.cpu_count())
        try:
            self._outputs.update(
                zip(not_run, pool.map(self._output, not_run.values()), strict=True)
            )
        finally:
            pool.shutdown(cancel_futures=True)
        return [self._outputs[build.key] for build in builds]

    def _output(self, build: Build) -> BuildOutput:
        """Run one build."""
        try:
            return BuildOutput(build.render_as_deployed(self.tools.downloads))
        except NotRenderedError as error:
            return BuildOutput(error=error)


class Rendering:
    """The builds of one outermost folder, and their outputs, in one version of the repository.

    A build runs only if it is asked for, if it may declare further builds, or if it may produce an
    object that a declaration refers to.
    """

    def __init__(self, renderer: Renderer, tree: Tree, roots: Sequence[Build]) -> None:
        self.tree = tree
        self._renderer = renderer
        self.builds = {build.name: build for build in roots}
        self.outputs: dict[Name, BuildOutput] = {}
        self.declarations: dict[Name, Declaration] = {}
        """For each build but the roots, the object that declares it."""
        self.declaring_files: set[str] = set()
        """The files that the declarations come from."""
        self._waiting: dict[Name, Declaration] = {}
        """The declarations that have not been turned into builds yet."""
        self._referable_objects: dict[tuple[str, str], list[tuple[Name, Item]]] = {}
        """By kind and name, the objects that declarations can refer to, each after its build."""
        self._absent: set[Name] = set()
        """The objects that a declaration refers to, and that no build is expected to produce."""
        self._replaced_root: Name | None = None
        """The root that a Flux Kustomization has taken over; see `_replace_root`."""
        self.run(())  # discovers the declared builds

    @property
    def pending(self) -> list[Build]:
        """The builds that are known, but have not run yet."""
        return [build for name, build in self.builds.items() if name not in self.outputs]

    @property
    def deploys_itself(self) -> bool:
        """Whether a Kustomization of Flux deploys the outermost folder, as after a bootstrap."""
        return self._replaced_root is not None

    def run_all(self) -> None:
        while pending := self.pending:
            self.run(pending)

    def run(self, builds: Iterable[Build]) -> None:
        """Run `builds`, and all further builds that are needed to resolve the declarations."""
        to_run = list(builds)
        while True:
            self._run_and_record(to_run)
            missing = self._resolve_declarations()
            to_run = [
                build
                for build in self.pending
                if build.may_declare_builds or _may_produce_any(build, missing)
            ]
            if not to_run and not missing:
                return
            if not to_run:
                # No known build has the missing objects. Give up on only one of them, because the
                # declarations that wait for it may produce the others. Flux's own GitRepository
                # goes first: Flux's installation creates it, so a repository may well lack it.
                self._absent.add(
                    min(missing, key=lambda name: name.name != flux_sources.FLUX_SYSTEM_SOURCE)
                )

    def peek_at_output(self, name: Name) -> BuildOutput:
        """Return the output of a build. One that has not run stays pending, and is not followed."""
        return self.outputs.get(name) or self._renderer.outputs([self.builds[name]])[0]

    def dependency_chain(self, name: Name) -> list[Name]:
        """Return `name` and the names of all builds that this build depends on, nearest first."""
        chain = [name]
        for current in chain:  # the list grows while it is read
            declaration = self.declarations.get(current)
            if declaration is None:
                continue
            for dependency in (declaration.parent_build, *declaration.providers):
                if dependency not in chain and dependency in self.builds:
                    chain.append(dependency)
        return chain

    def _run_and_record(self, builds: Sequence[Build]) -> None:
        """Run builds, and record their outputs and the declarations in those outputs."""
        for build, output in zip(builds, self._renderer.outputs(builds), strict=True):
            self.outputs[build.name] = self._excuse_failure_from_empty_default(build, output)
            for item in output.items:
                for name in _lookup_names(item):
                    key = item.name.kind, name
                    self._referable_objects.setdefault(key, []).append((build.name, item))
                if item.is_declaration:
                    self._add_declaration(Declaration(item, build.name))

    def _excuse_failure_from_empty_default(self, build: Build, output: BuildOutput) -> BuildOutput:
        """Return `output`, or an OutOfReachError if an outer chart's empty default is to blame.

        A chart of Applications may pass its own values on to an inner chart. If the outer chart is
        rendered with only its defaults, an empty one can break the inner chart, although a real
        installation would set it. To find out, each empty default is filled in turn.
        """
        if type(output.error) is not RenderError or not isinstance(build, HelmBuild):
            return output
        for outer in self.dependency_chain(build.name)[1:]:
            for filled in with_one_empty_default_filled(self.builds[outer]):
                trial = Rendering(self._renderer, self.tree, [filled])
                trial.run([filled])
                # The inner build is not found by its name, which may depend on the filled value.
                counterparts = [
                    other
                    for other in trial.builds.values()
                    if isinstance(other, HelmBuild)
                    and (other.source, other.chart) == (build.source, build.chart)
                ]
                errors = [str(result.error) for result in self._renderer.outputs(counterparts)]
                if errors and str(output.error) not in errors:
                    why = f"with an empty default of {outer}, {output.error}"
                    return BuildOutput(error=OutOfReachError(why, _GIVE_VALUES))
        return output

    def _add_declaration(self, new: Declaration) -> None:
        """Queue a declaration, unless the same one is known already.

        A declaration that deploys its own folder appears again in the output of its own build.
        """
        name = new.item.name
        parent = self.builds[new.parent_build]
        self.declaring_files.add((new.item.source or parent.source).file)
        first = self._waiting.get(name) or self.declarations.get(name)
        if first is None:
            self._waiting[name] = new
            return
        has_same_spec = first.item.spec == new.item.spec
        is_same_manifest_again = (
            first.parent_build != new.parent_build and first.item.source == new.item.source
        )
        has_same_destination = (
            self.builds.get(first.parent_build, parent).destination == parent.destination
        )
        if (has_same_spec or is_same_manifest_again) and has_same_destination:
            return
        # Another declaration has this name. Under a name such as "web (2)", the new one is later
        # reported as not checked.
        taken_names = {*self.builds, *self._waiting}
        numbered_names = (name._replace(name=f"{name.name} ({number})") for number in count(2))
        free_name = next(each for each in numbered_names if each not in taken_names)
        self._waiting[free_name] = new

    def _resolve_declarations(self) -> list[Name]:
        """Turn the waiting declarations into builds, as far as the objects they need are known.

        Return the names of the objects that the other declarations are still waiting for.
        """
        missing: dict[Name, None] = {}
        for name in list(self._waiting):
            if name not in self._waiting:  # `_replace_root` drops the waiting declarations
                continue
            declaration = self._waiting[name]
            providers = list[Name]()
            try:
                builds = self._declared_builds(name, declaration, providers)
            except NotYetError as error:
                missing[error.name] = None
                continue
            del self._waiting[name]
            for build in builds:
                self.builds[build.name] = build
                self.declarations[build.name] = replace(declaration, providers=tuple(providers))
                if self._deploys_root(build, declaration.parent_build):
                    self._replace_root(declaration.parent_build, build.name)
                    return self._resolve_declarations()
        return list(missing)

    def _declared_builds(
        self, name: Name, declaration: Declaration, providers: list[Name]
    ) -> list[Build]:
        """Return the builds of a declaration, or one `UnrenderableBuild` if it cannot be rendered.

        The builds that supply objects to the declaration are appended to `providers`. Raises
        NotYetError if the declaration refers to an object that has not been rendered yet.
        """
        item = declaration.item
        parent = self.builds.get(declaration.parent_build)
        source = item.source or (parent.source if parent else Source(""))
        tools = self._renderer.tools
        notes: list[str] = []
        try:
            self._require_renderable(name, item, source)
            context = Context(self.tree, tools, partial(self._find_object, providers), notes.append)
            builds = BUILDS_BY_DECLARATION_KIND[item.name.kind](item, source, context)
        except NotRenderedError as error:
            # With --base-ref, these files show whether the user's change affects the declaration.
            is_watched = tools.has_base and not isinstance(error, ExcludedError)
            files = watched_files(item, self.tree, tools) if is_watched else {}
            destination = argo_cd.destination_of(item.spec) or flux.destination_of(item.spec)
            why = _excuse_error_from_defaults(error, parent)
            build = UnrenderableBuild(name=name, source=source, error=why, declaration=item.spec)
            builds = [replace(build, files=files, destination=destination)]
        inherited = parent.destination if parent else ""
        return [
            replace(build, destination=build.destination or inherited, notes=(*build.notes, *notes))
            for build in builds
        ]

    def _require_renderable(self, name: Name, item: Item, source: Source) -> None:
        """Raise NotRenderedError if the declaration `item` must not or cannot be rendered."""
        tools = self._renderer.tools
        folders = declared_folders(item.spec)
        if tools.is_excluded(source.file) or (folders and all(map(tools.is_excluded, folders))):
            raise ExcludedError("it is excluded")
        if len(self.builds) > _MAX_BUILDS:
            raise RenderError(f"the repository has more than {_MAX_BUILDS:,} builds")
        if "sops" in item.value:
            raise OutOfReachError(ENCRYPTED)
        if name != item.name:  # `_add_declaration` has numbered the name
            remedy = "name only the files and folders of its own cluster"
            raise OutOfReachError(f"another {name.kind} has the same name", remedy)
        require_known_fields(name.kind, item.spec)
        if not item.is_checkable:  # the declaration itself depends on a value that is unknown
            raise OutOfReachError(item.doubt)

    def _deploys_root(self, build: Build, parent: Name) -> bool:
        """Return whether `parent` is a root kustomization that its declared `build` renders again.

        That is the usual layout of Flux, where a Kustomization deploys the folder that it is in.
        """
        root = self.builds.get(parent)
        is_declared = parent in self.declarations
        if is_declared or self._replaced_root or not isinstance(root, KustomizeBuild):
            return False
        return bool(root.kustomization_path) and root.kustomization_path in build.input_paths

    def _replace_root(self, root: Name, successor: Name) -> None:
        """Drop the output of `root` and all that it has declared, except for `successor`.

        `successor` renders the same files as Flux does, with the variables substituted, and so it
        declares the dropped builds again.
        """
        self._replaced_root = root
        self._waiting = {}
        self.outputs[root] = BuildOutput()
        self.declaring_files = {self.builds[successor].source.file}
        for name in [name for name in self.declarations if name != successor]:
            del self.builds[name], self.declarations[name]
            self.outputs.pop(name, None)

    def _find_object(self, providers: list[Name], name: Name) -> Item | None:
        """Return the object that a declaration refers to, and append its build to `providers`.

        Return None if the object does not exist. Raises NotYetError if a build may still give it.
        """
        for build, item in reversed(self._referable_objects.get((name.kind, name.name), ())):
            if item.name.namespace in (name.namespace, "") or not name.namespace:
                providers.append(build)
                return item
        if name not in self._absent:
            raise NotYetError(name)
        if name.kind in _VALUE_KINDS:
            return None
        # A source of Flux may be defined in any folder, also in one that is not rendered here.
        return self._renderer.find_flux_source(self.tree, name)


def _excuse_error_from_defaults(error: NotRenderedError, parent: Build | None) -> NotRenderedError:
    """Return a declaration's `error`, or an OutOfReachError if default values may be to blame.

    That is the case if the declaration comes from a chart, `parent`, which was rendered without the
    values that a real installation would give it.
    """
    if has_only_defaults(parent) and type(error) is RenderError:
        return OutOfReachError(f"with the default values of its chart, {error}", _GIVE_VALUES)
    return error


def _lookup_names(item: Item) -> Iterator[str]:
    """Yield the names by which a declaration can refer to `item`; none for most kinds."""
    if item.name.kind == "ArtifactGenerator":  # it is looked up by the names of its artifacts
        for artifact in mappings_in_list(item.spec.get("artifacts")):
            yield str(artifact.get("name"))
    elif item.name.kind in _REFERABLE_KINDS:
        yield item.name.name


def _may_produce_any(build: Build, names: Iterable[Name]) -> bool:
    """Return whether a build's files mention both the kind and the name of one of these objects."""
    return any(
        build.mentions(
            rf"""(?i:^kind: *["']?{name.kind}\b|{name.kind}Generator)""",
            re.escape(re.sub(r"-[a-z0-9]{10}$", "", name.name)),  # a generator adds a hash
        )
        for name in names
        if name.kind in _REFERABLE_KINDS
    )


def run_changed_builds(
    new: Rendering, old: Rendering, changed_charts: Callable[[], Iterable[str]]
) -> None:
    """In two versions of a repository, run the builds that differ, and as few others as possible.

    `changed_charts` returns the folder names of the charts that differ between the versions.
    """
    while True:
        to_run_in_new = _differing_builds(new, old)
        to_run_in_old = _differing_builds(old, new)
        if not to_run_in_new and not to_run_in_old:
            to_run_in_new = _builds_with_affected_releases(new, old, changed_charts)
            if not to_run_in_new:
                return
        new.run(to_run_in_new)
        old.run(to_run_in_old)


def _differing_builds(rendering: Rendering, other: Rendering) -> list[Build]:
    """Return the pending builds of `rendering` that must run to compare it with `other`.

    These are the builds that `other` lacks, has with different input, or has run already.
    """
    builds = []
    for build in rendering.pending:
        counterpart = other.builds.get(build.name)
        if not counterpart or not counterpart.has_same_input(build) or build.name in other.outputs:
            builds.append(build)
    return builds


def _builds_with_affected_releases(
    new: Rendering, old: Rendering, changed_charts: Callable[[], Iterable[str]]
) -> list[Build]:
    """Return the pending builds of `new` whose HelmReleases may use a changed chart or object.

    A release changes with its chart or its ConfigMap of values, even if its own file does not.
    """
    with_releases = [build for build in new.pending if build.mentions(r"kind\W+HelmRelease")]
    if not with_releases:
        return []
    before = _manifests_by_name(old)
    after = _manifests_by_name(new)
    changed = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    object_names = [name.name for name in changed if name.kind in _REFERABLE_KINDS]
    patterns = [rf"\b{re.escape(word)}\b" for word in (*object_names, *changed_charts())]
    # A release that gets its chart through one of these kinds need not name the chart itself.
    indirect_chart = r"kind\W+(HelmChart|ExternalArtifact)"
    if patterns and any(build.mentions(indirect_chart) for build in with_releases):
        patterns.append(indirect_chart)
    return [build for build in with_releases if any(map(build.mentions, patterns))]


def _manifests_by_name(rendering: Rendering) -> dict[Name, dict[str, Any]]:
    """Return the objects of all builds that have run."""
    return {item.name: item.value for output in rendering.outputs.values() for item in output.items}
