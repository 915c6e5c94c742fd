"""Tells whether Flux or Argo CD deletes the objects that a change takes from a build.

A *build* is what a Kustomization, a HelmRelease or an Application deploys. If the change removes
that *declaration* itself, its objects go only if something deletes the declaration, and if the
deletion cascades. `old` is the rendering of the base, and `new` that of the work tree. An answer is
None if the repository does not show it.
"""

from typing import Final

from kschedx.base.nested_values import mapping_or_empty, text_at, value_at
from kschedx.input.repository.builds import Item, Name, strings_in
from kschedx.input.repository.flux import prunes_when_removed
from kschedx.input.repository.rendering import Rendering
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.ecosystem.deploy_tools import (
    ARGO_CD,
    ARGO_CD_DELETION,
    FLUX,
    FLUX_RELEASE,
    DeployTool,
)

ARGO_CD_KINDS: Final = ("Application", "ApplicationSet")
_RESOURCES_FINALIZER: Final = "resources-finalizer.argocd.argoproj.io"
"""The finalizer with which an Application takes its objects along. A "/background" may follow."""
_POLICIES_WITHOUT_DELETION: Final = ("create-only", "create-update")
"""The values of `applicationsSync` with which a set keeps the Applications that it has dropped."""


def build_prunes(old: Rendering, new: Rendering, name: Name) -> bool | None:
    """Return whether the objects that the change takes from a build are deleted."""
    before = old.builds[name].prunes
    if name not in new.builds:
        # If only one source of an Application is gone, an ordinary sync prunes its objects.
        return _removal_deletes(old, new, name) if is_removed(old, new, name) else before
    if name.kind == "ApplicationSet":
        return _may_delete_applications(new.declarations[name].item)
    after = new.builds[name].prunes
    # If the change also alters the setting, the tool may sync the objects with either value. So a
    # build that has pruned until now counts as pruning, even if the change turns that off.
    if before or before == after:
        return before
    # The setting changes, and was off or unknown. If it is now on, Argo CD's next sync deletes the
    # objects, since it goes on tracking what it has not pruned. Any other case is unknown.
    return True if after and name.kind == "Application" else None


def is_removed(old: Rendering, new: Rendering, name: Name) -> bool:
    """Return whether the change removes the object that declares a build of the base."""
    return name in old.declarations and old.declarations[name].item.name not in new.builds


def _removal_deletes(old: Rendering, new: Rendering, name: Name) -> bool | None:
    """Return whether the objects of a build are deleted, now that its declaration is removed."""
    declaration = old.declarations[name]
    parent = _deploying_build(old, new, name)
    parent_tool = pruning_tool(parent, is_deleted=is_removed(old, new, parent))
    if parent_tool and is_kept(declaration.item, parent_tool):
        return False
    steps = build_prunes(old, new, parent), deletion_cascades(old, name)
    if False in steps:
        return False
    return None if None in steps else True


def _deploying_build(old: Rendering, new: Rendering, name: Name) -> Name:
    """Return the build that has deployed a declaration.

    An outermost folder may deploy itself. Its declarations are then first found in the plain
    folder, but it is the Kustomization or the Application of that folder that prunes them.
    """
    declaration = old.declarations[name]
    if declaration.parent_build not in old.declarations:
        for other, output in old.outputs.items():
            is_lasting = other in old.declarations and other in new.builds
            if is_lasting and any(item.name == declaration.item.name for item in output.items):
                return other
    return declaration.parent_build


def deletion_cascades(rendering: Rendering, name: Name) -> bool | None:
    """Return whether deleting the declaration of a build deletes the build's objects."""
    declaration = rendering.declarations[name]
    item = declaration.item
    if name.kind == "Kustomization":
        return prunes_when_removed(item)
    if name.kind == "HelmRelease":
        return not item.spec.get("suspend")
    finalizers = strings_in(value_at(item.value, "metadata.finalizers"))
    if name.kind == "ApplicationSet":
        # The garbage collector deletes the Applications whatever the policy. Only a finalizer gives
        # the controller the time to release them, and then it depends on how the set is deleted.
        return None if finalizers and not _may_delete_applications(item) else True
    if any(finalizer.partition("/")[0] == _RESOURCES_FINALIZER for finalizer in finalizers):
        return True
    parent = rendering.declarations.get(declaration.parent_build)
    if parent is None:  # a person may delete it, and `argocd app delete` adds the finalizer
        return None
    # A set adds the finalizer if its template has none. Upstream: RenderTemplateParams.
    preserves = value_at(parent.item.spec, "syncPolicy.preserveResourcesOnDeletion")
    return parent.item.name.kind == "ApplicationSet" and not finalizers and not preserves


def _may_delete_applications(application_set: Item) -> bool:
    policy = text_at(application_set.spec, "syncPolicy.applicationsSync")
    return policy not in _POLICIES_WITHOUT_DELETION


def pruning_tool(build: Name, *, is_deleted: bool) -> DeployTool | None:
    """Return the tool whose options keep the objects of a build; None if there are no options.

    `is_deleted` says that the build's declaration is deleted as a whole.
    """
    if build.kind == "Application":
        return ARGO_CD_DELETION if is_deleted else ARGO_CD
    return {"Kustomization": FLUX, "HelmRelease": FLUX_RELEASE}.get(build.kind)


def is_kept(item: Item, tool: DeployTool) -> bool:
    """Return whether a label or an annotation stops `tool` from deleting an object."""
    labels, annotations = (
        {key: str(value) for key, value in mapping_or_empty(value_at(item.value, path)).items()}
        for path in ("metadata.labels", "metadata.annotations")
    )
    metadata = ObjectMeta(labels=labels, annotations=annotations)
    return any(option.is_enabled_in(metadata) for option in tool.keep_options)
