"""Groups the builds of a repository by the cluster that they are deployed to.

One repository often describes several clusters, as with `overlays/prod` and `overlays/staging`, and
`kschedx check` must not mix their objects. A *build* is one run of kustomize or Helm, or a folder
of plain manifests. A *root* is a kustomization, a chart or a set of plain files that nothing else
includes. `RenderedRoot` has the builds of one root, both now (`new`) and in the *base*, the commit
of --base-ref (`old`).

The `kind` in a build's name is that of the object that declares it, such as Flux's "Kustomization",
and `declarations` has that object. Without one, the kind is a constant such as `KUSTOMIZATION` (a
folder with a kustomization.yaml) or `FOLDER` (plain manifests), and the name is a path.
"""

from collections.abc import Hashable, Iterator, Sequence
from itertools import combinations
from typing import Any, Final

from kschedx.base.errors import UsageError
from kschedx.base.nested_values import text_at
from kschedx.base.record import Record
from kschedx.base.words import join_names, printable
from kschedx.input.files.manifests import mentions_kind_with_pods
from kschedx.input.files.unrendered import CHART, HELMFILE, KUSTOMIZATION
from kschedx.input.repository.builds import Build, Name, UnrenderableBuild
from kschedx.input.repository.environments import find_environments
from kschedx.input.repository.kustomize import KustomizeBuild
from kschedx.input.repository.pruning import ARGO_CD_KINDS, build_prunes, is_removed
from kschedx.input.repository.rendering import BuildOutput, Rendering
from kschedx.input.repository.repository import RenderedRoot, Repository
from kschedx.input.repository.roots import FILE, FOLDER, Root
from kschedx.input.repository.tree import is_below

_MAX_CHOICES: Final = 6
"""How many folders an error message names at most."""


class Part(Record):
    """A reference to one build of a cluster: the rendered root, and the build's name in it."""

    rendered_root: RenderedRoot
    build_name: Name

    @property
    def current_name(self) -> Name:
        """The name of the build, or that of its successor if the change moves its folder."""
        successor = self.rendered_root.successor
        return successor.build_name if successor else self.build_name

    def objects_lost_in_new_gaps(self) -> set[Name]:
        """Return the objects that the build no longer renders, if the change gives it a new gap.

        A gap is a piece that cannot be read, such as a remote resource. The objects may have moved
        there, so they must not count as deleted.
        """
        new = self.rendered_root.new
        old = self.rendered_root.old
        name = self.build_name
        if old is None or name not in new.outputs or name not in old.outputs:
            return set()
        if set(new.builds[name].omitted_parts) <= set(old.builds[name].omitted_parts):
            return set()
        before = {item.name for item in old.outputs[name].items}
        after = {item.name for item in new.outputs[name].items}
        return before - after

    def is_released_by_its_set(self) -> bool:
        """Return whether an ApplicationSet drops this Application, but leaves its objects alone.

        No pruning of the user's own changes that, so the objects stay even with --prune.
        """
        old = self.rendered_root.old
        new = self.rendered_root.new
        name = self.build_name
        if old is None or not is_removed(old, new, name):
            return False
        is_generated = old.declarations[name].parent_build.kind == "ApplicationSet"
        return is_generated and build_prunes(old, new, name) is False


class ClusterBuilds(Record):
    """The builds that go to one cluster. With a base, only those that the change touches."""

    name: str
    """The folder, and the destination if there is one; empty if all builds form one cluster."""
    parts: tuple[Part, ...]
    destination: str = ""
    """The remote cluster that Argo CD or Flux deploys to; empty for the one that they run in."""

    @property
    def prunes(self) -> bool | None:
        """Whether objects that the change removes are deleted from the cluster.

        It is None if that is unknown, or if the builds differ in it.
        """
        of_all_builds = set[bool | None]()
        of_builds_with_removals = set[bool | None]()
        for part in self.parts:
            old = part.rendered_root.old
            new = part.rendered_root.new
            name = part.build_name
            if old is None or name.kind == "ApplicationSet" or not _has_own_objects(old, name):
                continue
            prunes = build_prunes(old, new, name)
            of_all_builds.add(prunes)
            removed = _object_names(old, name) - _object_names(new, name)
            # The build of a removed Application says itself what becomes of its objects.
            if any(lost.kind not in ARGO_CD_KINDS for lost in removed):
                of_builds_with_removals.add(prunes)
        # A build that loses nothing, such as a folder with an edited Application, counts only if
        # no build loses anything.
        answers = of_builds_with_removals or of_all_builds
        return answers.pop() if len(answers) == 1 else None

    def released_objects(self) -> set[Name]:
        """Return the objects that no build has any more, and that stay in the cluster anyway."""
        released: set[Name] = set()
        for part in filter(Part.is_released_by_its_set, self.parts):
            assert part.rendered_root.old is not None
            released |= _object_names(part.rendered_root.old, part.build_name)
        for part in self.parts if released else ():
            released -= _object_names(part.rendered_root.new, part.build_name)
        return released


def _object_names(rendering: Rendering, build: Name) -> set[Name]:
    return {item.name for item in rendering.outputs.get(build, BuildOutput()).items}


def _has_own_objects(rendering: Rendering, name: Name) -> bool:
    """Return whether a build has objects, not counting a plain folder's that Flux also deploys."""
    items = rendering.outputs.get(name, BuildOutput()).items
    if name.kind != FOLDER:
        return bool(items)
    flux_builds = (build for key, build in rendering.builds.items() if key.kind == "Kustomization")
    flux_files = {path for build in flux_builds for path in build.deployed_paths}
    return any(item.source is None or item.source.file not in flux_files for item in items)


def clusters_of(
    repository: Repository,
    roots: Sequence[RenderedRoot],
    namespace: str,
    *,
    as_one: bool,
    destination: str | None,
) -> list[ClusterBuilds]:
    """Group the builds into one cluster for each root, destination and environment.

    An environment is a set of plain folders, such as `k8s/prod`, whose objects conflict with those
    of other folders. `namespace` is the namespace of objects that state none. If `destination` is
    given, only the builds for that destination are kept.

    With `as_one`, all builds form a single cluster. Raises UsageError if that would mix the
    manifests of several clusters.
    """
    groups: dict[tuple[str, str], list[Part]] = {}
    for rendered in roots:
        for name in rendered.changed_build_names():
            # A build that the change removes exists only in the base.
            build = rendered.new.builds.get(name) or (rendered.old or rendered.new).builds[name]
            is_selected = destination in (None, build.destination or "in-cluster")
            if is_selected or _may_target_any_cluster(build):
                root = rendered.successor.root if rendered.successor else rendered.root
                key = root.environment or root.folder, build.destination
                groups.setdefault(key, []).append(Part(rendered, name))
    _require_destination(roots, destination, is_needed=as_one)
    if as_one:
        _require_one_cluster(repository, roots)
        return [ClusterBuilds("", tuple(part for parts in groups.values() for part in parts))]
    clusters = []
    for (root_folder, target), parts in groups.items():
        for folder, environment_parts in _split_by_environment(root_folder, parts, namespace):
            cluster_name = repository.display_path(folder)
            if target:
                cluster_name += f" ({target})"
            clusters.append(ClusterBuilds(cluster_name, environment_parts, target))
    return clusters or [ClusterBuilds("", ())]


def _split_by_environment(
    root_folder: str, parts: Sequence[Part], namespace: str
) -> Iterator[tuple[str, tuple[Part, ...]]]:
    """Yield the folder and the parts of each environment, or else of the whole root.

    Only a root of several plain folders can have environments.
    """
    objects_by_folder: dict[str, dict[Hashable, Any]] = {}
    if len(parts) > 1 and all(part.current_name.kind == FOLDER for part in parts):
        for part in parts:
            objects = objects_by_folder.setdefault(part.current_name.name, {})
            objects.update(_objects_of(part, namespace))
    root_environments = find_environments(objects_by_folder)
    if not root_environments:
        yield root_folder, tuple(parts)
    for environment in root_environments:
        environment_parts = (part for part in parts if part.current_name.name in environment.paths)
        yield environment.name, tuple(environment_parts)


def _objects_of(part: Part, namespace: str) -> dict[Hashable, Any]:
    """Return the manifests of a plain folder, both now and in the base, by version and identity."""
    objects: dict[Hashable, Any] = {}
    for version, rendering in enumerate((part.rendered_root.new, part.rendered_root.old)):
        output = (
            rendering.outputs.get(part.build_name, BuildOutput()) if rendering else BuildOutput()
        )
        for item in output.items:
            if name := text_at(item.value, "metadata.name"):
                key = version, item.group, item.name.kind, item.name.namespace or namespace, name
                objects[key] = item.value
    return objects


def _may_target_any_cluster(build: Build) -> bool:
    """Return whether a build is an unexpanded ApplicationSet, which may deploy to any cluster."""
    return isinstance(build, UnrenderableBuild) and build.name.kind == "ApplicationSet"


def variants_of_named_roots(repository: Repository, roots: Sequence[RenderedRoot]) -> list[Root]:
    """Return the roots that are variants of a kustomization which the user has named.

    For example, the user names `app`, and `app/overlays/prod` below it deploys the same workloads.
    One cluster cannot have both.
    """
    named_kustomizations = [
        rendered
        for rendered in roots
        if rendered.root.tool == KUSTOMIZATION and rendered.root.folder in repository.named_paths
    ]
    variants = []
    for rendered in roots:
        if rendered.root.folder in repository.named_paths:
            continue
        for named in named_kustomizations:
            if not is_below(rendered.root.folder, named.root.folder):
                continue
            contents = _exclusive_contents(repository, rendered)
            if not contents.isdisjoint(
                _exclusive_contents(repository, named) | _input_files(named)
            ):
                variants.append(rendered.root)
    return variants


def _input_files(rendered: RenderedRoot) -> set[str]:
    return {path for build in rendered.new.builds.values() for path in build.input_paths}


def _require_destination(
    roots: Sequence[RenderedRoot], given: str | None, *, is_needed: bool
) -> None:
    """Raise UsageError if the value `given` for --destination is not in the input.

    If `is_needed`, raise it also if there is no value, and the input has several destinations.
    """
    destinations: set[str] = set()
    for rendered in roots:
        for name, build in rendered.new.builds.items():
            is_declared = name in rendered.new.declarations
            # An app of apps, or a set that is not expanded, does not show where the workloads go.
            if is_declared and not (build.may_declare_builds or _may_target_any_cluster(build)):
                destinations.add(build.destination or "in-cluster")
    choices = sorted(destinations)
    hint = printable(f"--destination takes {join_names(choices, 'or')}") if choices else None
    if given is not None and given not in choices:
        problem = printable(f"nothing in the input has the destination {given}")
        raise UsageError("no-such-destination", problem, hint=hint)
    if is_needed and given is None and len(choices) > 1:
        problem = f"the input is for {len(choices)} clusters, but the check is against one"
        raise UsageError("several-clusters", problem, hint=hint)


def _require_one_cluster(repository: Repository, roots: Sequence[RenderedRoot]) -> None:
    """Raise UsageError if two roots deploy the same thing, and so are for different clusters."""
    contents = {rendered.root: _exclusive_contents(repository, rendered) for rendered in roots}
    for first, second in combinations(contents, 2):
        if contents[first] & contents[second]:
            clashing = (root for root in contents if contents[root] & contents[first])
            folders = [repository.display_path(root.folder) for root in clashing][:_MAX_CHOICES]
            raise UsageError(
                "several-clusters",
                printable(f"{join_names(folders)} are for different clusters, but one is read"),
                hint="name only the folders of that cluster, or use --no-cluster",
            )


def _exclusive_contents(repository: Repository, rendered: RenderedRoot) -> set[Name | str]:
    """Return the contents of a root that no other root for the same cluster can have too.

    They are the names of its workloads and of its objects of Flux and Argo CD that declare builds,
    and the paths of the files from which its kustomization takes workloads.
    """
    new = rendered.new
    contents = set[Name | str](new.declarations)
    for name, build in new.builds.items():
        if name.kind != FOLDER:
            items = new.outputs.get(name, BuildOutput()).items
            workloads = (item for item in items if "template" in item.spec)
            contents.update(item.name for item in workloads)
        # Overlays of one base may rename its workloads, so their files are compared too. That is
        # not done for an overlay that the user has named.
        is_discovered = name.kind == KUSTOMIZATION and name.name not in repository.named_paths
        if isinstance(build, KustomizeBuild) and is_discovered:
            files = (
                file
                for file in build.files.values()
                if file.repository_path in build.resource_paths
            )
            contents.update(
                file.repository_path for file in files if mentions_kind_with_pods(file.content)
            )
    return contents


def shown_name(repository: Repository, name: Name) -> Name:
    """Return the name of a build, with its path as the user would write it."""
    is_path = name.kind in (CHART, KUSTOMIZATION, HELMFILE, FILE, FOLDER)
    return name._replace(name=repository.display_path(name.name)) if is_path else name
