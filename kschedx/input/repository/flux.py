"""Turns a Kustomization of Flux into a build, so that `kschedx check` sees what it deploys.

A *build* is one run of kustomize with all that decides its output. Flux takes the
kustomization.yaml at `spec.path`, or generates one, and adds its own settings, such as
`targetNamespace` and `patches`. It then substitutes the variables of `postBuild` in the output.
This module prepares the same input, but renders nothing.

Upstream: fluxcd/pkg kustomize/kustomize_generator.go; the specification of kustomize-controller
(v1).
Differences: nothing is decrypted, and a variable from a Secret is never filled in.
"""

from collections.abc import Iterator, Mapping
from posixpath import relpath
from typing import Any

from kschedx.base.nested_values import (
    list_or_empty,
    mapping_or_empty,
    mappings_in_list,
    text_at,
    value_at,
)
from kschedx.base.record import replace
from kschedx.input.repository.builds import Build, Item, KeptField, Name, strings_in
from kschedx.input.repository.context import Context, source_path
from kschedx.input.repository.flux_sources import (
    data_entries_of,
    is_taken_as_absent,
    referenced_name,
    source_tree,
)
from kschedx.input.repository.kustomize import kustomization_in, merge_by_name
from kschedx.input.repository.kustomize_collector import KustomizeCollector
from kschedx.input.repository.plain_values import format_scalar
from kschedx.input.repository.problems import RenderError
from kschedx.input.repository.tree import IgnoringTree, Tree, join_in_tree
from kschedx.input.repository.variables import Variables
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.ecosystem.deploy_tools import FLUX
from kschedx.model.ecosystem.tool_options import FLUX_FORCE
from kschedx.model.snapshot.admission.filled_keys import may_get_more_keys
from kschedx.model.snapshot.snapshot import Source


def builds_of_kustomization(item: Item, source: Source, context: Context) -> list[Build]:
    """Return the one build of the Kustomization `item`. Raises NotRenderedError or NotYetError.

    `source` is the file and line in which the Kustomization is written.
    """
    spec = item.spec
    variables = _variables(item, context)
    # The Kustomization that deploys itself may get its path from its own variables.
    path = source_path((variables or Variables({})).substitute_in_text(text_at(spec, "path")))
    tree = source_tree(item, mapping_or_empty(spec.get("sourceRef")), path, context)
    if not tree.is_folder(path):
        raise RenderError(f"its path {path} does not exist", lacks_path=True)
    content = _kustomization_content(spec, tree, path)
    downloads = context.tools.downloads
    server = context.tools.kube_version
    build = KustomizeCollector(downloads, server).build(tree, path, content, item.name, source)
    # `collection_error` is an error found while the files were collected, such as a missing
    # resource.
    if isinstance(build.collection_error, RenderError) and isinstance(tree, IgnoringTree):
        # A file may be in git, but be left out of Flux's artifact. If the build fares differently
        # with all files, tell the user that this is the cause.
        unfiltered = KustomizeCollector(downloads, server).build(
            tree.whole, path, content, item.name, source
        )
        if str(unfiltered.collection_error) != str(build.collection_error):
            error = build.collection_error
            why = f"{error} in Flux's artifact: .sourceignore or the source leaves it out"
            build = replace(build, collection_error=RenderError(why))
    annotations = dict(mapping_or_empty(value_at(spec, "commonMetadata.annotations")))
    inherited: tuple[str, ...] = ()
    if spec.get("force"):  # it acts as if each object had the annotation
        annotations[FLUX_FORCE.key] = FLUX_FORCE.enabling_value
        inherited = (FLUX_FORCE.enabling_value,)
    return [
        replace(
            build,
            variables=variables,
            destination=destination_of(spec),
            prunes=bool(spec.get("prune")),
            labels=flux_labels_of(item, FLUX.tracking_key),
            annotations=annotations,
            inherited_options=inherited,
            kept_fields=tuple(_kept_fields(spec)),
            creates_namespace=False,
            needs_namespaces=True,
        )
    ]


def _kustomization_content(spec: Mapping[str, Any], tree: Tree, path: str) -> dict[str, Any]:
    """Return the kustomization.yaml that Flux builds: that at `path`, edited as `spec` says."""
    content: dict[str, Any]
    if path_and_content := kustomization_in(tree, path):
        content = dict(path_and_content[1])
    else:
        content = {"resources": list(_discover_resources(tree, path))}
    for spec_field, kustomize_field in (
        ("targetNamespace", "namespace"),
        ("namePrefix", "namePrefix"),
        ("nameSuffix", "nameSuffix"),
    ):
        if spec.get(spec_field):
            content[kustomize_field] = spec[spec_field]
    components = strings_in(spec.get("components"))
    if spec.get("ignoreMissingComponents"):
        components = [folder for folder in components if tree.is_folder(join_in_tree(path, folder))]
    content["components"] = [*list_or_empty(content.get("components")), *components]
    content["patches"] = [*list_or_empty(content.get("patches")), *patches_of(spec)]
    content["images"] = merge_by_name(content.get("images"), mappings_in_list(spec.get("images")))
    return content


def prunes_when_removed(item: Item) -> bool:
    """Return whether removing this Kustomization from git deletes the objects that it deployed.

    Upstream: finalizerShouldDeleteResources in kustomize-controller.
    """
    metadata = ObjectMeta(
        labels=_string_map_at(item, "metadata.labels"),
        annotations=_string_map_at(item, "metadata.annotations"),
    )
    # With one of the options of `FLUX.keep_options`, the Kustomization itself is not pruned.
    if item.spec.get("suspend") or any(
        option.is_enabled_in(metadata) for option in FLUX.keep_options
    ):
        return False
    # MirrorPrune follows `spec.prune`, Orphan keeps the objects, and any other policy deletes them.
    policy = text_at(item.spec, "deletionPolicy") or "MirrorPrune"
    return bool(item.spec.get("prune")) if policy == "MirrorPrune" else policy != "Orphan"


def _string_map_at(item: Item, path: str) -> dict[str, str]:
    return {key: str(value) for key, value in mapping_or_empty(value_at(item.value, path)).items()}


def _kept_fields(spec: Mapping[str, Any]) -> Iterator[KeptField]:
    """Yield the fields of `spec.ignore`, which Flux leaves as the cluster has them."""
    for rule in mappings_in_list(spec.get("ignore")):
        target = (text_at(rule, f"target.{key}") for key in ("kind", "namespace", "name"))
        # Patterns and selectors are not evaluated. A part that may be a pattern becomes empty,
        # which stands for any object.
        objects = Name(*(part if part.replace("-", "").isalnum() else "" for part in target))
        for pointer in strings_in(rule.get("paths")):
            yield KeptField("*", objects, pointer.replace("/", ".").strip("."))


def patches_of(spec: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the patches of a Kustomization or a post-renderer, as entries for kustomize.

    Only `patch` and `target` are kept, because a patch of Flux cannot name a file.
    """
    patches = mappings_in_list(spec.get("patches"))
    return [{key: patch[key] for key in ("patch", "target") if key in patch} for patch in patches]


def flux_labels_of(item: Item, mark: str) -> dict[str, str]:
    """Return the labels that Flux puts on each object of a Kustomization or HelmRelease.

    `mark` is the key of the label with the owner's name, such as "helm.toolkit.fluxcd.io/name".
    """
    namespace_key = f"{mark}space"  # ".../name" becomes ".../namespace"
    owner_labels = {mark: item.name.name, namespace_key: item.name.namespace}
    return mapping_or_empty(value_at(item.spec, "commonMetadata.labels")) | owner_labels


def destination_of(spec: Mapping[str, Any]) -> str:
    """Return the name of the kubeconfig for a remote cluster; empty if Flux deploys to its own."""
    paths = "kubeConfig.secretRef.name", "kubeConfig.configMapRef.name"
    return "".join(text_at(spec, path) for path in paths)


def _discover_resources(tree: Tree, top: str) -> Iterator[str]:
    """Yield the `resources` that Flux generates for the folder `top`, which has no kustomization.

    They are all YAML files below it, except that a subfolder with a kustomization is one entry.
    """
    kustomized_folders: tuple[str, ...] = ()
    paths = tree.files_below(top, lambda _: True)  # also in hidden folders
    for folder, _, name in sorted(path.rpartition("/") for path in paths):
        if f"{folder}/".startswith(kustomized_folders):
            continue
        if folder and folder != top and kustomization_in(tree, folder):
            kustomized_folders += (f"{folder}/",)
            yield f"./{relpath(folder, top)}"
        elif name.endswith((".yaml", ".yml")):  # a file that is no manifest makes the build fail
            yield f"./{relpath(join_in_tree(folder, name), top)}"


def _variables(item: Item, context: Context) -> Variables | None:
    """Return the `postBuild` variables of a Kustomization; None if Flux substitutes nothing."""
    post_build = mapping_or_empty(item.spec.get("postBuild"))
    is_complete = True  # whether the names of all variables are known
    may_grow = False
    values: dict[str, str | None] = {}  # None is a value that is not known, such as a secret
    providers: dict[str, str] = {}
    for reference in mappings_in_list(post_build.get("substituteFrom")):
        provider = context.find_rendered_object(referenced_name(item, reference))
        if provider is None:
            # The repository lacks the object. If it may exist in the cluster, it has unknown names.
            is_complete &= is_taken_as_absent(reference, context)
        elif provider.name.kind == "Secret" or "sops" in provider.value:
            values |= dict.fromkeys(data_entries_of(provider))
        else:
            # Flux removes the line breaks from these values.
            values |= {
                key: text.replace("\n", "") for key, text in data_entries_of(provider).items()
            }
        if provider is not None:
            values |= dict.fromkeys(provider.later_keys)
            names = map(format_scalar, data_entries_of(provider))
            providers |= dict.fromkeys(names, str(provider.name))
            may_grow |= may_get_more_keys(provider.value) and not provider.later_keys
    for key, value in mapping_or_empty(post_build.get("substitute")).items():
        values[key] = format_scalar(value).replace("\n", "")
    substitutes = values or not is_complete or post_build.get("substituteStrategy") == "Always"
    return Variables(values, is_complete, may_grow, providers) if substitutes else None
