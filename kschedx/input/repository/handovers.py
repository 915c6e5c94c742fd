"""Finds deletions by Flux or Argo CD that a comparison of the rendered objects does not show.

If an Application or a Kustomization is renamed, its objects are the same before and after. But the
old owner deletes each object that still has its mark, and nothing makes it wait until the new owner
has applied its own. A claim may so be deleted, and come back empty.

Upstream: deleteObjects in kustomize-controller; finalizeApplicationDeletion in Argo CD.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.nested_values import mappings_in_list
from kschedx.base.record import replace
from kschedx.base.words import join_names, printable
from kschedx.input.files.manifest_builder import SkippedInput
from kschedx.input.files.manifests import Manifests
from kschedx.input.repository.builds import Build, Item, Name, UnrenderableBuild
from kschedx.input.repository.clusters import ClusterBuilds, Part
from kschedx.input.repository.problems import ExcludedError
from kschedx.input.repository.pruning import (
    ARGO_CD_KINDS,
    build_prunes,
    deletion_cascades,
    is_kept,
    is_removed,
    pruning_tool,
)
from kschedx.input.repository.rendering import BuildOutput, Renderer, Rendering
from kschedx.input.repository.repository import Repository

_CLAIM: Final = "PersistentVolumeClaim"
_KINDS_AT_STAKE: Final = (_CLAIM, "Namespace", "StatefulSet", "Deployment", "DaemonSet")
"""The kinds that lose data or service if they are deleted and created again, the worst first."""
_HOW_TO_KEEP: Final = frozendict() | {
    "Application": "remove the finalizer of the old Application",
    "ApplicationSet": "set syncPolicy.preserveResourcesOnDeletion in the ApplicationSet",
    "HelmRelease": "annotate these objects with helm.sh/resource-policy=keep",
    "Kustomization": "set prune: false in the old Kustomization, without a deletionPolicy",
}


def with_unseen_deletions(
    manifests: Manifests,
    repository: Repository,
    cluster: ClusterBuilds,
    renderer: Renderer,
    *,
    prune: bool | None,
) -> Manifests:
    """Return a cluster's manifests with a doubt for each build that may delete more than they show.

    A claim that is lost for certain is also marked as deleted before it is applied. `prune` is what
    the user has said with --prune or --no-prune.
    """
    doubts: list[SkippedInput] = []
    deployers = dict(manifests.deployers)
    for part in cluster.parts:
        old = part.rendered_root.old
        new = part.rendered_root.new
        name = part.build_name
        if old is None or name not in old.declarations:
            continue
        is_gone = is_removed(old, new, name)
        deletes = build_prunes(old, new, name)
        if deletes is None:
            deletes = prune if is_gone else False
        if deletes is False or part.rendered_root.has_unknown_objects(name):
            continue
        heirs = _heirs(part, old, cluster, renderer)
        if deletes and is_gone and name.kind == "Application":
            for key in filter(deployers.__contains__, _claims_without_adoption(heirs)):
                deployers[key] = replace(deployers[key], is_deleted_first=True)
        if doubt := _handover(part, old, heirs) if heirs else _unknown_objects(part, old):
            why, remedy = doubt
            source = old.builds[name].source
            source = replace(source, file=repository.display_path(source.file))
            doubts.append(SkippedInput(*name, source, printable(why), printable(remedy)))
    skipped = (*manifests.skipped_inputs, *doubts)
    return replace(manifests, skipped_inputs=skipped, deployers=deployers)


def _claims_without_adoption(heirs: Mapping[Name, Build]) -> Iterator[Name]:
    """Yield the claims whose new Application waits for a person to sync it, and so is too late."""
    for name, heir in heirs.items():
        # `prunes` is None for an Application without automated sync.
        if name.kind == _CLAIM and heir.name.kind == "Application" and heir.prunes is None:
            yield name


def _unknown_objects(part: Part, old: Rendering) -> tuple[str, str] | None:
    """Return the doubt and its remedy if Argo CD deletes a build that cannot be rendered."""
    name = part.build_name
    build = old.builds[name]
    if name.kind not in ARGO_CD_KINDS or not is_removed(old, part.rendered_root.new, name):
        return None
    if not isinstance(build, UnrenderableBuild) or isinstance(build.error, ExcludedError):
        return None
    policy = old.declarations[name].item.spec.get("syncPolicy")
    if isinstance(policy, dict) and policy.get("preserveResourcesOnDeletion"):
        return None
    why = f"it is removed, and Argo CD may delete its objects, which are not known: {build.error}"
    return why, f"to keep them, first {_how_to_keep(old, name)}, and deploy that"


def _heirs(
    part: Part, old: Rendering, cluster: ClusterBuilds, renderer: Renderer
) -> dict[Name, Build]:
    """Return the new build of each object at stake that leaves a build without protection."""
    new = part.rendered_root.new
    name = part.build_name
    owner = old.declarations[name].item.name
    tool = pruning_tool(name, is_deleted=is_removed(old, new, name))
    remaining = {item.name for item in new.outputs.get(name, BuildOutput()).items}
    # `old.outputs` of a removed folder lacks the objects that have moved.
    (output,) = renderer.outputs([old.builds[name]])
    leaving = {item.name: item for item in output.items if item.name not in remaining}
    if tool is None or not leaving:
        return {}
    heirs: dict[Name, Build] = {}
    for other in cluster.parts:
        rendering = other.rendered_root.new
        declaration = rendering.declarations.get(other.build_name)
        if declaration is None or declaration.item.name == owner:
            continue
        if _waits_for(new, name, declaration.item.name):
            continue
        for item in rendering.outputs.get(other.build_name, BuildOutput()).items:
            before = leaving.get(item.name)
            if before and not is_kept(before, tool) and _is_at_stake(before, old):
                heirs[item.name] = rendering.builds[other.build_name]
    return heirs


def _handover(part: Part, old: Rendering, heirs: Mapping[Name, Build]) -> tuple[str, str]:
    """Return the doubt and its remedy for a build that prunes, and hands objects to `heirs`."""
    name = part.build_name
    is_gone = is_removed(old, part.rendered_root.new, name)
    tool = pruning_tool(name, is_deleted=is_gone)
    assert tool is not None
    at_stake = sorted(heirs, key=lambda object_name: object_name.kind != _CLAIM)
    first = at_stake[0]
    why = (
        f"{'it is removed, and ' if is_gone else ''}{tool.name} may delete "
        f"{join_names(list(map(str, at_stake)))} before {heirs[first].name} takes over"
    )
    if first.kind == _CLAIM:
        why += ". A deleted claim comes back empty"
    option = tool.keep_options[0]
    annotate = f"annotate these objects with {option.key}={option.enabling_value}"
    step = _how_to_keep(old, name) if is_gone else annotate
    return why, f"first {step}, and deploy that before this change"


def _waits_for(new: Rendering, name: Name, heir: Name) -> bool:
    """Return whether a Kustomization prunes only after `heir` has applied the same commit."""
    if name not in new.declarations or not name.kind == heir.kind == "Kustomization":
        return False
    dependencies = mappings_in_list(new.declarations[name].item.spec.get("dependsOn"))
    return any(
        (dependency.get("namespace") or name.namespace, dependency.get("name"))
        == (heir.namespace, heir.name)
        for dependency in dependencies
    )


def _is_at_stake(item: Item, old: Rendering) -> bool:
    """Return whether deleting an object for a moment may cost data or service."""
    if not item.is_declaration:
        return item.name.kind in _KINDS_AT_STAKE
    # A HelmRelease may not have been followed yet, if its build has not had to run.
    return item.name not in old.declarations or deletion_cascades(old, item.name) is not False


def _how_to_keep(old: Rendering, name: Name) -> str:
    """Return the step after which the removal of a declaration leaves its objects alone."""
    parent = old.declarations[name].parent_build
    return _HOW_TO_KEEP[parent.kind if parent.kind == "ApplicationSet" else name.kind]
