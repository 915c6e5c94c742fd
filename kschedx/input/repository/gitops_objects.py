"""Collects the objects of Argo CD and Flux in the output of a build, so that they can be validated.

A *build* is one run of kustomize or Helm, or a set of plain files. Whether a missing field is a
fault depends on how the object was reached: the user may have named only `apps`, while a
Kustomization in `clusters` patches every object in there.
"""

from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import text_at
from kschedx.base.record import replace
from kschedx.input.files.gitops_objects import Conflict, GitOpsObject
from kschedx.input.repository.app_projects import Projects, is_project, narrowed_projects
from kschedx.input.repository.application_sets import ApplicationSet
from kschedx.input.repository.builds import Build, Item, Name
from kschedx.input.repository.flux_conflicts import conflicts_of_kustomization
from kschedx.input.repository.flux_cycles import dependency_cycles
from kschedx.input.repository.problems import ExcludedError
from kschedx.input.repository.rendering import BuildOutput, Declaration, Rendering
from kschedx.input.repository.repository import Repository
from kschedx.input.repository.tree import ROOT, content_of
from kschedx.input.repository.unknown_values import has_only_defaults

_PATCHING_FIELD: Final = lazy_compile(rb"\b(patches|components)\"?:")


def gitops_objects_of(
    builds: Sequence[tuple[Rendering, Name]], repository: Repository, namespace: str
) -> tuple[GitOpsObject, ...]:
    """Return the objects of some builds. `namespace` is that of the objects that state none."""
    deployed: list[GitOpsObject] = []
    others: list[GitOpsObject] = []
    for rendering, name in builds:
        objects = deployed if name in rendering.declarations else others
        objects += _objects_of_build(name, rendering, repository, namespace)
    # A plain file may be read as it is, and again as the tool deploys it. The latter counts.
    identities = {item.identity for item in deployed if not item.generated_applications}
    objects = [*deployed, *(item for item in others if item.identity not in identities)]
    objects += _objects_with_conflicts(builds, repository, namespace)
    objects += _objects_in_cycles(builds, repository, namespace)
    if objects and _rules_out_other_patches(repository):
        return tuple(replace(item, may_be_overridden=False) for item in objects)
    return tuple(objects)


def _rules_out_other_patches(repository: Repository) -> bool:
    """Return whether the whole repository is checked, and Flux patches nothing in it."""
    texts = (content_of(repository.tree, path) for path in repository.files_with_declarations)
    return ROOT in repository.named_paths and not any(
        b"kustomize.toolkit.fluxcd.io" in text and _PATCHING_FIELD.search(text) for text in texts
    )


def _objects_of_build(
    name: Name, rendering: Rendering, repository: Repository, namespace: str
) -> Iterator[GitOpsObject]:
    """Yield the objects that a build renders, or for the build of an ApplicationSet that set."""
    build = rendering.builds.get(name)
    if build is None:
        return
    items = rendering.outputs.get(name, BuildOutput()).items
    generated: tuple[dict[str, Any], ...] = ()
    if isinstance(build, ApplicationSet):
        generated = tuple(build.applications)
        items = [rendering.declarations[name].item]
        name = rendering.declarations[name].parent_build
    for item in filter(_can_be_validated, items):
        gitops_object = _gitops_object(item, name, rendering, repository, namespace)
        yield replace(gitops_object, generated_applications=generated)


def _gitops_object(
    item: Item, parent: Name, rendering: Rendering, repository: Repository, namespace: str
) -> GitOpsObject:
    """Return the object for `item`, which is in the output of the build `parent`."""
    source = item.source or rendering.builds[parent].source
    chain = rendering.dependency_chain(parent)
    return GitOpsObject(
        item.name.kind,
        item.name.namespace or namespace,
        item.name.name,
        item.value,
        repository.with_shown_path(source),
        content_of(rendering.tree, source.file) if item.source else b"",
        is_applied_as_is=_is_output_final(parent, rendering, repository),
        has_default_values=any(has_only_defaults(rendering.builds.get(each)) for each in chain),
    )


def _objects_with_conflicts(
    builds: Sequence[tuple[Rendering, Name]], repository: Repository, namespace: str
) -> Iterator[GitOpsObject]:
    """Yield the Kustomizations and Applications with conflicts in which `builds` have a part.

    With a base, `builds` are only the changed ones. Either end of a conflict may be among them.
    """
    if not builds:
        return
    checked = set(builds)
    given = list(dict.fromkeys(rendering for rendering, _ in builds))
    renderings = repository.renderings_by_tree.get(given[0].tree, given)
    checked_projects = {
        item.name.name
        for rendering, name in builds
        for item in rendering.outputs.get(name, BuildOutput()).items
        if is_project(item)
    }
    narrowed = _narrowed_projects(repository) if checked_projects else set()
    all_projects = cache(lambda: Projects(renderings, repository.is_excluded))
    for rendering in dict.fromkeys((*given, *renderings)) if checked_projects else given:
        if not rendering.declarations:
            continue
        own_projects = Projects([rendering], repository.is_excluded)
        for name, declaration in _as_deployed(rendering):
            item = declaration.item
            project = text_at(item.spec, "project")
            has_project = own_projects.has_rendered(project)
            involved = (name, declaration.parent_build, *declaration.providers)
            is_involved = any((rendering, each) in checked for each in involved) or (
                project in checked_projects and (rendering in given or not has_project)
            )
            output = rendering.outputs.get(name, BuildOutput())
            if not is_involved or not item.is_checkable or isinstance(output.error, ExcludedError):
                continue
            conflicts: list[Conflict] = []
            if item.name.kind == "Kustomization":
                conflicts += conflicts_of_kustomization(item, name, rendering)
            elif item.name.kind == "Application":
                # Another outermost folder may be for another cluster, so the nearer projects count.
                projects = own_projects if has_project else all_projects()
                if project in narrowed:  # an unchanged Application has not been rendered yet
                    output = rendering.peek_at_output(name)
                conflicts += projects.conflicts(item, output.items)
                conflicts += _conflicts_of_new_namespace(item, rendering.builds[name], projects)
            if conflicts:
                yield _with_conflicts(declaration, conflicts, rendering, repository, namespace)


def _objects_in_cycles(
    builds: Sequence[tuple[Rendering, Name]], repository: Repository, namespace: str
) -> Iterator[GitOpsObject]:
    """Yield one object of each cycle of `dependsOn` in which `builds` have a part."""
    checked = set(builds)
    for rendering in dict.fromkeys(rendering for rendering, _ in builds):
        for members, conflict in dependency_cycles(_as_deployed(rendering), rendering, namespace):
            involved = (
                (rendering, each)
                for name, declaration in members
                for each in (name, declaration.parent_build, *declaration.providers)
            )
            errors = (rendering.outputs.get(name, BuildOutput()).error for name, _ in members)
            is_excluded = all(isinstance(error, ExcludedError) for error in errors)
            if not (is_excluded or checked.isdisjoint(involved)):
                _, first = members[0]
                yield _with_conflicts(first, [conflict], rendering, repository, namespace)


def _conflicts_of_new_namespace(
    application: Item, build: Build, projects: Projects
) -> Iterator[Conflict]:
    """Yield a conflict if the project forbids the Namespace that CreateNamespace=true may need.

    With `managedNamespaceMetadata`, it is among the build's objects, and counts even if it exists.
    """
    if build.creates_namespace and build.namespace and not build.added_objects:
        value = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": build.namespace}}
        for conflict in projects.conflicts(application, [Item(value)]):
            if conflict.subject == "Namespace":
                yield replace(conflict, new_namespace=build.namespace)


def _narrowed_projects(repository: Repository) -> set[str]:
    """Return the names of the AppProjects that the change makes stricter; none without a base."""
    if repository.base is None:
        return set()
    before = repository.renderings_by_tree.get(repository.base, [])
    return narrowed_projects(before, repository.renderings_by_tree.get(repository.tree, []))


def _as_deployed(rendering: Rendering) -> Iterator[tuple[Name, Declaration]]:
    """Yield the name of each declared build, with its declaration as a deploy tool applies it.

    A plain file is followed as it is written, even if a Kustomization deploys it with patches.
    """
    deployed = {
        (item.name.kind, item.name.name, item.source): (item, name)
        for name, output in rendering.outputs.items()
        if name in rendering.declarations
        for item in output.items
        if item.is_declaration and item.source
    }
    for name, declaration in rendering.declarations.items():
        written = declaration.item
        key = written.name.kind, written.name.name, written.source
        if declaration.parent_build in rendering.declarations or key not in deployed:
            yield name, declaration
        else:
            item, parent = deployed[key]
            yield name, replace(declaration, item=item, parent_build=parent)


def _with_conflicts(
    declaration: Declaration,
    conflicts: Sequence[Conflict],
    rendering: Rendering,
    repository: Repository,
    namespace: str,
) -> GitOpsObject:
    """Return the object that has some conflicts. For a generated Application, that is its set."""
    if isinstance(rendering.builds.get(declaration.parent_build), ApplicationSet):
        application = declaration.item.name.name
        conflicts = [
            replace(each, segments=("spec", "template", *each.segments), application=application)
            for each in conflicts
        ]
        declaration = rendering.declarations[declaration.parent_build]
    parent = declaration.parent_build
    gitops_object = _gitops_object(declaration.item, parent, rendering, repository, namespace)
    return replace(gitops_object, conflicts=tuple(conflicts))


def _can_be_validated(item: Item) -> bool:
    return item.is_declaration and item.is_checkable


def _is_output_final(name: Name, rendering: Rendering, repository: Repository) -> bool:
    """Return whether a deploy tool applies a build's output, and all patches were rendered."""
    if name not in rendering.declarations:
        return False
    builds = (rendering.builds[each] for each in rendering.dependency_chain(name))
    if any(build.omitted_parts for build in builds):  # the part that was left out may be a patch
        return False
    return ROOT in repository.named_paths or rendering.deploys_itself
