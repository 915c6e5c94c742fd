"""Collects the objects of Argo CD and Flux in the output of a build, so that they can be validated.

A *build* is one run of kustomize or Helm, or a set of plain files. Whether a missing field is a
fault depends on how the object was reached: the user may have named only `apps`, while a
Kustomization in `clusters` patches every object in there.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.input.files.gitops_objects import GitOpsObject
from kschedx.input.repository.application_sets import ApplicationSet
from kschedx.input.repository.builds import Item, Name
from kschedx.input.repository.rendering import BuildOutput, Rendering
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
        source = item.source or build.source
        chain = rendering.dependency_chain(name)
        yield GitOpsObject(
            item.name.kind,
            item.name.namespace or namespace,
            item.name.name,
            item.value,
            replace(source, file=repository.display_path(source.file or ROOT)),
            content_of(rendering.tree, source.file) if item.source else b"",
            is_applied_as_is=_is_output_final(name, rendering, repository),
            has_default_values=any(has_only_defaults(rendering.builds.get(each)) for each in chain),
            generated_applications=generated,
        )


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
