"""Finds what makes Flux refuse a Kustomization that is valid in itself.

An example is a Secret that SOPS has encrypted, in a Kustomization without `spec.decryption`. Flux
then applies none of its objects.

Upstream: fluxcd/kustomize-controller internal/controller/kustomization_controller.go;
fluxcd/pkg kustomize/kustomize_varsub.go.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.nested_values import mapping_or_empty, value_at
from kschedx.input.files.gitops_objects import VARIABLE_NAME_RULE, Conflict, is_variable_name
from kschedx.input.repository.builds import Item, Name, is_namespaced
from kschedx.input.repository.kustomize import KustomizeBuild
from kschedx.input.repository.rendering import Rendering

_DECRYPT_ANNOTATION: Final = "kustomize.toolkit.fluxcd.io/decrypt"


def conflicts_of_kustomization(item: Item, name: Name, rendering: Rendering) -> Iterator[Conflict]:
    """Yield the conflicts of a Kustomization. `item` has all known patches, and builds `name`."""
    build = rendering.builds[name]
    if not isinstance(build, KustomizeBuild):
        return
    if item.spec.get("decryption") is None:
        encrypted = next(filter(_needs_decryption, _objects_of(build, rendering)), None)
        if encrypted is not None:
            why = f"is required, because SOPS has encrypted {encrypted.name}"
            yield Conflict(("spec", "decryption"), why, is_missing_field=True)
    # The build may have been made before a patch gave the Kustomization other variables.
    as_built = rendering.declarations[name].item
    if build.variables and as_built.spec.get("postBuild") == item.spec.get("postBuild"):
        for variable, provider in build.variables.providers.items():
            # A name may itself have a variable, whose value is not known.
            if not is_variable_name(variable) and "${" not in variable:
                why = f"takes the variable {variable} from {provider}, but {VARIABLE_NAME_RULE}"
                yield Conflict(("spec", "postBuild", "substituteFrom"), why, variable)


def _objects_of(build: KustomizeBuild, rendering: Rendering) -> Sequence[Item]:
    """Return the objects of a build; none if it fails, or has not run and has nothing encrypted."""
    # A build does not run if the change has only removed `decryption`.
    if build.name in rendering.outputs or build.has_word("ENC["):
        return rendering.peek_at_output(build.name).items
    return ()


def _needs_decryption(item: Item) -> bool:
    # Flux tests only Secrets. But it applies server-side, where no built-in kind accepts the field
    # `sops`. A custom resource, such as a SopsSecret, may have it.
    if "sops" not in item.value or is_namespaced(item) is None:
        return False
    annotations = mapping_or_empty(value_at(item.value, "metadata.annotations"))
    return str(annotations.get(_DECRYPT_ANNOTATION)).lower() != "disabled"
