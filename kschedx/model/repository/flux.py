"""Turns the Kustomizations of Flux into builds.

Upstream: fluxcd/pkg kustomize/kustomize_generator.go; the specification of kustomize-controller
(v1).
Differences: nothing is decrypted, and a variable from a Secret is never filled in.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from posixpath import relpath
from typing import Any

from kschedx.base.record import replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.ecosystem.deploy_tools import FLUX
from kschedx.model.ecosystem.tool_options import FLUX_FORCE, INHERITED
from kschedx.model.repository.builds import (
    Build,
    Item,
    KeptField,
    Name,
    mapping_or_empty,
    strings_in,
)
from kschedx.model.repository.context import Context, source_path
from kschedx.model.repository.flux_sources import (
    content_of,
    is_taken_as_absent,
    referenced,
    source_tree,
)
from kschedx.model.repository.kustomize import Collector, kustomization_in, with_named
from kschedx.model.repository.plain_values import format_scalar
from kschedx.model.repository.problems import RenderError
from kschedx.model.repository.tree import IgnoringTree, Tree, within
from kschedx.model.repository.variables import Variables
from kschedx.model.snapshot.custom_resources import list_or_empty, mappings_in_list, value_at
from kschedx.model.snapshot.snapshot import Source


def kustomization(item: Item, source: Source, context: Context) -> list[Build]:
    """Return the build of a Kustomization. Raises NotRenderedError or NotYetError."""
    spec = item.spec
    variables = _variables(item, context)
    # The Kustomization that deploys itself may get its path from its own variables.
    path = source_path((variables or Variables({})).in_text(text_at(spec, "path")))
    tree = source_tree(item, mapping_or_empty(spec.get("sourceRef")), path, context)
    if not tree.is_folder(path):
        raise RenderError(f"its path {path} does not exist")
    found = kustomization_in(tree, path)
    value: dict[str, Any] = dict(found[1]) if found else {"resources": [*_resources(tree, path)]}
    fields = {
        "targetNamespace": "namespace",
        "namePrefix": "namePrefix",
        "nameSuffix": "nameSuffix",
    }
    value |= {own: spec[field] for field, own in fields.items() if spec.get(field)}
    components = strings_in(spec.get("components"))
    if spec.get("ignoreMissingComponents"):
        components = [each for each in components if tree.is_folder(within(path, each))]
    value["components"] = [*list_or_empty(value.get("components")), *components]
    value["patches"] = [*list_or_empty(value.get("patches")), *patches_of(spec)]
    value["images"] = with_named(value.get("images"), mappings_in_list(spec.get("images")))
    downloads = context.tools.downloads
    server = context.tools.server
    build = Collector(downloads, server).build(tree, path, value, item.name, source)
    if isinstance(build.refusal, RenderError) and isinstance(tree, IgnoringTree):
        whole = Collector(downloads, server).build(tree.whole, path, value, item.name, source)
        if str(whole.refusal) != str(build.refusal):
            why = f"{build.refusal} in Flux's artifact: .sourceignore or the source leaves it out"
            build = replace(build, refusal=RenderError(why))
    forced = (
        dict.fromkeys((FLUX_FORCE.key, INHERITED), FLUX_FORCE.word) if spec.get("force") else {}
    )
    return [
        replace(
            build,
            variables=variables,
            destination=destination_of(spec),
            prunes=bool(spec.get("prune")),
            labels=marks_of(item, FLUX.mark),
            annotations=mapping_or_empty(value_at(spec, "commonMetadata.annotations")) | forced,
            kept_fields=tuple(_kept_fields(spec)),
            creates_namespace=False,
            needs_namespaces=True,
        )
    ]


def prunes_when_removed(item: Item) -> bool:
    """Return whether a Kustomization that is no longer declared takes its objects with it.

    Upstream: finalizerShouldDeleteResources in kustomize-controller.
    """
    labels, annotations = (
        {key: str(text) for key, text in mapping_or_empty(value_at(item.value, path)).items()}
        for path in ("metadata.labels", "metadata.annotations")
    )
    metadata = ObjectMeta(labels=labels, annotations=annotations)
    if item.spec.get("suspend") or any(option.is_in(metadata) for option in FLUX.keep):
        return False
    policy = text_at(item.spec, "deletionPolicy") or "MirrorPrune"
    return bool(item.spec.get("prune")) if policy == "MirrorPrune" else policy != "Orphan"


def _kept_fields(spec: Mapping[str, Any]) -> Iterator[KeptField]:
    """Yield the fields of `ignore`. A target with a pattern or a selector may be any object."""
    for rule in mappings_in_list(spec.get("ignore")):
        words = (text_at(rule, f"target.{key}") for key in ("kind", "namespace", "name"))
        objects = Name(*(word if word.replace("-", "").isalnum() else "" for word in words))
        for path in strings_in(rule.get("paths")):
            yield KeptField("*", objects, path.replace("/", ".").strip("."))


def patches_of(spec: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the patches of a Kustomization or a post-renderer, which cannot name a file."""
    patches = mappings_in_list(spec.get("patches"))
    return [{key: each[key] for key in ("patch", "target") if key in each} for each in patches]


def marks_of(item: Item, mark: str) -> dict[str, str]:
    """Return the labels that Flux puts on each object."""
    own = {mark: item.name.name, f"{mark}space": item.name.namespace}
    return mapping_or_empty(value_at(item.spec, "commonMetadata.labels")) | own


def destination_of(spec: Mapping[str, Any]) -> str:
    """Return the name for the cluster that gets the objects; empty for Flux's own."""
    paths = "kubeConfig.secretRef.name", "kubeConfig.configMapRef.name"
    return "".join(text_at(spec, path) for path in paths)


def _resources(tree: Tree, top: str) -> Iterator[str]:
    """Yield the resources of a folder without a kustomization."""
    taken: tuple[str, ...] = ()
    for inner, _, name in sorted(path.rpartition("/") for path in tree.below(top, lambda _: True)):
        if f"{inner}/".startswith(taken):
            continue
        if inner and inner != top and kustomization_in(tree, inner):
            taken += (f"{inner}/",)
            yield f"./{relpath(inner, top)}"
        elif name.endswith((".yaml", ".yml")):  # one that is no manifest makes the build fail
            yield f"./{relpath(within(inner, name), top)}"


def _variables(item: Item, context: Context) -> Variables | None:
    """Return the variables of a Kustomization; None if it has none, as nothing is then replaced."""
    settings = mapping_or_empty(item.spec.get("postBuild"))
    is_complete = True
    values: dict[str, str | None] = {}
    for reference in mappings_in_list(settings.get("substituteFrom")):
        found = context.find(referenced(item, reference))
        if found is None:
            is_complete &= is_taken_as_absent(reference, context)
        elif found.name.kind == "Secret" or "sops" in found.value:
            values |= dict.fromkeys(content_of(found))
        else:
            values |= {key: text.replace("\n", "") for key, text in content_of(found).items()}
    values |= {
        key: format_scalar(value)
        for key, value in mapping_or_empty(settings.get("substitute")).items()
    }
    is_used = values or not is_complete or settings.get("substituteStrategy") == "Always"
    return Variables(values, is_complete) if is_used else None
