"""Turns a HelmRelease of Flux into a build, so that `kschedx check` sees what it deploys.

A *build* is one run of Helm with all that decides its output. For a HelmRelease, that is the chart
from its source, the values from `valuesFrom` and `values`, and the post-renderers, which patch
Helm's output with kustomize. OutOfReachError means that kschedx cannot know the output, and
RenderError that Flux would fail too.

Upstream: fluxcd/pkg chartutil/values.go; the specification of helm-controller (v2).
Differences: nothing is decrypted, and a single value from a Secret is never filled in.
"""

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.base.nested_values import (
    ABSENT,
    mapping_or_empty,
    mappings_in_list,
    split_path,
    text_at,
    value_at,
    with_value_at,
)
from kschedx.base.record import replace
from kschedx.input.files.unrendered import KUSTOMIZATION_FILES
from kschedx.input.repository.builds import (
    Build,
    Item,
    as_json,
    first_mapping,
    items_in,
    strings_in,
)
from kschedx.input.repository.charts import VALUES_FILE, Chart, local_chart, remote_chart
from kschedx.input.repository.context import Context, source_path
from kschedx.input.repository.downloads import Downloads, RemoteChart
from kschedx.input.repository.flux import destination_of, flux_labels_of, patches_of
from kschedx.input.repository.flux_sources import (
    data_entries_of,
    find_source,
    is_taken_as_absent,
    referenced_name,
    source_tree,
)
from kschedx.input.repository.helm import UNKNOWN_VALUE, HelmBuild
from kschedx.input.repository.kustomize import as_yaml_documents, kustomize
from kschedx.input.repository.problems import OutOfReachError, RenderError
from kschedx.input.repository.programs import ProgramError
from kschedx.input.repository.tree import ROOT, File
from kschedx.model.ecosystem.deploy_tools import FLUX_RELEASE, RELEASE_NAME
from kschedx.model.ecosystem.tool_options import HELM_HOOK
from kschedx.model.snapshot.snapshot import Source

_MAX_RELEASE_NAME: Final = 53
"""The longest name that Helm accepts for a release."""
_HELM_ACTIONS: Final = ("install", "upgrade")
_HOOK_ANNOTATION_PATH: Final = ("metadata", "annotations", HELM_HOOK.key)
"""The path in a manifest of the annotation that lists the events of a Helm hook."""

_YAML_SCALAR: Final = r"""(?m)(?:: +|- +)["']?(.*?)["']?$"""
"""Matches the value after a key or a dash in a line of YAML. The group lacks its quotes."""


class FluxRelease(HelmBuild, dict=True, kw_only=True):
    """The build of a HelmRelease."""

    is_for_kustomize: bool = True
    """Always true, because Flux adds its labels to Helm's output with kustomize."""
    post_renderers: Sequence[Mapping[str, Any]] = ()
    """Kustomizations without `resources`, which are applied to Helm's output one after another."""
    changes_hooks: bool = True
    """Whether the post-renderers get the hooks too."""
    disabled_events: tuple[str, ...] = ()
    """The events at which no hook runs, such as "pre-upgrade"."""

    @property
    def settings(self) -> Any:
        return super().settings, self.post_renderers, self.changes_hooks, self.disabled_events

    def render(self, downloads: Downloads) -> list[Item]:
        items = list(self._without_disabled_hooks(super().render(downloads)))
        untouched_hooks = (
            [] if self.changes_hooks else [item for item in items if _hook_events(item)]
        )
        others = [item for item in items if item not in untouched_hooks]
        return [*self._post_render(others), *untouched_hooks]

    def _without_disabled_hooks(self, items: Sequence[Item]) -> Iterator[Item]:
        """Remove the disabled events from each hook, and drop a hook that has no event left."""
        for item in items:
            events = _hook_events(item)
            enabled = [event for event in events if event not in self.disabled_events]
            if enabled == events:
                yield item
            elif enabled:
                yield replace(
                    item, value=with_value_at(item.value, _HOOK_ANNOTATION_PATH, ",".join(enabled))
                )

    def _post_render(self, items: list[Item]) -> list[Item]:
        """Run kustomize for each post-renderer. An object keeps its source if it keeps its name."""
        if not items:
            return items
        originals = {item.name: item for item in items}
        for post_renderer in self.post_renderers:
            files = {
                "all.yaml": as_yaml_documents([item.value for item in items]),
                KUSTOMIZATION_FILES[0]: as_json({"resources": ["all.yaml"], **post_renderer}),
            }
            try:
                patched = items_in(kustomize(files, ROOT), str(self.name))
            except ProgramError as error:
                raise self.make_render_error("a post-renderer", error) from error
            items = [replace(originals.get(item.name, item), value=item.value) for item in patched]
        return items


def _hook_events(item: Item) -> list[str]:
    """Return the events of a Helm hook, such as "pre-install"; empty for any other object."""
    events = value_at(item.value, _HOOK_ANNOTATION_PATH, ABSENT)
    return HELM_HOOK.syntax.split_values(events) if isinstance(events, str) else []


def builds_of_helm_release(item: Item, source: Source, context: Context) -> list[Build]:
    """Return the one build of the HelmRelease `item`. Raises NotRenderedError or NotYetError.

    `source` is the file and line in which the HelmRelease is written.
    """
    spec = item.spec
    target_namespace = text_at(spec, "targetNamespace")
    chart, default_files = _chart_of_release(item, context)
    referenced_files, options, secrets = _values_from(item, context)
    inline_file = File(as_json(mapping_or_empty(spec.get("values"))))
    default_name = f"{target_namespace}-{item.name.name}".removeprefix("-")
    release = text_at(spec, "releaseName") or _shorten_release_name(default_name)
    skips_schema = any(
        value_at(spec, f"{action}.disableSchemaValidation") for action in _HELM_ACTIONS
    )
    common_annotations = mapping_or_empty(value_at(spec, "commonMetadata.annotations"))
    build = FluxRelease(
        name=item.name,
        source=source,
        chart=chart,
        release_name=release,
        upgrade_to=context.tools.revision_of(context.tree, source.file),
        namespace=target_namespace or item.name.namespace or context.tools.namespace,
        creates_namespace=not target_namespace or bool(value_at(spec, "install.createNamespace")),
        kube_version=context.tools.kube_version,
        values_files=(*default_files, *referenced_files, inline_file),
        options=options,
        uses_default_values=not default_files,
        values_field=("spec", "values"),
        checks_schema=not skips_schema,
        post_renderers=_post_renderers(spec),
        changes_hooks=spec.get("postRenderStrategy") != "nohooks",
        disabled_events=tuple(_disabled_hook_events(spec)),
        secrets=secrets,
        destination=destination_of(spec),
        prunes=True,  # Helm deletes the objects that a release no longer has
        labels=flux_labels_of(item, FLUX_RELEASE.tracking_key),
        annotations=common_annotations | {RELEASE_NAME: release},
    )
    return [build.with_files()]


def _post_renderers(spec: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return each of `spec.postRenderers` as the fields of a kustomization."""
    kustomizations: list[dict[str, Any]] = []
    for entry in mappings_in_list(spec.get("postRenderers")):
        settings = mapping_or_empty(entry.get("kustomize"))
        kustomizations.append({"patches": patches_of(settings), "images": settings.get("images")})
    return kustomizations


def _disabled_hook_events(spec: Mapping[str, Any]) -> Iterator[str]:
    for action in _HELM_ACTIONS:
        if value_at(spec, f"{action}.disableHooks"):
            yield f"pre-{action}"
            yield f"post-{action}"


def _shorten_release_name(release: str) -> str:
    """Shorten a name that is too long for Helm as Flux does: 40 characters, and 12 of a hash."""
    if len(release) <= _MAX_RELEASE_NAME:
        return release
    digest = hashlib.sha256(release.encode(errors="replace")).hexdigest()
    return f"{release[:40]}-{digest[:12]}"


def _chart_of_release(item: Item, context: Context) -> tuple[Chart, list[File]]:
    """Return a HelmRelease's chart, and the `valuesFiles` that replace the chart's defaults."""
    chart_ref = mapping_or_empty(item.spec.get("chartRef"))
    if not chart_ref:
        return _chart_from_spec(item, mapping_or_empty(value_at(item.spec, "chart.spec")), context)
    name = referenced_name(item, chart_ref)
    if name.kind == "ExternalArtifact":
        return local_chart(source_tree(item, chart_ref, ROOT, context), ROOT), []
    chart_source = find_source(name, context)
    spec = chart_source.spec
    if name.kind == "OCIRepository":
        repository, _, chart_name = text_at(spec, "url").rpartition("/")
        # An OCI tag cannot have a "+", so Helm stores the one in a version as "_".
        version = text_at(spec, "ref.semver") or text_at(spec, "ref.tag").replace("_", "+")
        return remote_chart(RemoteChart(repository, chart_name, version)), []
    return _chart_from_spec(chart_source, spec, context)  # the remaining kind is HelmChart


def _chart_from_spec(
    owner: Item, spec: Mapping[str, Any], context: Context
) -> tuple[Chart, list[File]]:
    """Return the chart and the `valuesFiles` that the spec of a HelmChart names.

    `owner` is the HelmChart, or the HelmRelease that has such a spec in `spec.chart`.
    """
    source_ref = mapping_or_empty(spec.get("sourceRef"))
    chart = text_at(spec, "chart")
    paths = strings_in(spec.get("valuesFiles"))
    if source_ref.get("kind") == "HelmRepository":
        url = text_at(find_source(referenced_name(owner, source_ref), context).spec, "url")
        uses_only_defaults = paths in ([], ["values.yaml"])
        if not uses_only_defaults:
            raise OutOfReachError("files of values within a remote chart are not read")
        return remote_chart(RemoteChart(url, chart, text_at(spec, "version"))), []
    tree = source_tree(owner, source_ref, source_path(chart), context)
    files = [tree.file(source_path(path)) for path in paths]
    if None in files and not spec.get("ignoreMissingValuesFiles"):
        raise RenderError(
            f"its file of values {paths[files.index(None)]} does not exist", lacks_path=True
        )
    return local_chart(tree, source_path(chart)), list(filter(None, files))


def _values_from(item: Item, context: Context) -> tuple[list[File], list[str], frozenset[str]]:
    """Translate `valuesFrom` into files of values, `--set` options, and the secrets to mask.

    An entry with a `targetPath` becomes an option, and any other entry becomes a file.
    """
    files: list[File] = []
    options: dict[str, str] = {}  # by target path
    secrets: set[str] = set()
    for reference in mappings_in_list(item.spec.get("valuesFrom")):
        kind = text_at(reference, "kind")
        path = text_at(reference, "targetPath")
        if path and kind == "Secret":  # a single value, such as a password
            options[path] = f"--set-string={path}={UNKNOWN_VALUE}"
            continue
        text = _values_text(item, reference, context)
        if text is None:  # an optional entry that is absent
            continue
        if path:
            options[path] = _set_option(path, text, is_literal=bool(reference.get("literal")))
            continue
        file = File(text.encode(errors="replace"))
        files.append(file)
        if options:
            # In Flux a later entry wins, but in Helm an option wins over any file.
            later = first_mapping(file, "values")
            options = {
                key: option for key, option in options.items() if not _has_value_at(later, key)
            }
        if kind == "Secret":
            secrets.update(re.findall(_YAML_SCALAR, text))
    # `spec.values` wins over a target path at the top level. For a nested path, Flux writes into
    # the mappings of `spec.values` themselves, so the target path wins.
    inline = mapping_or_empty(item.spec.get("values"))
    effective_options = [
        option
        for path, option in options.items()
        if len(split_path(path)) > 1 or not _has_value_at(inline, path)
    ]
    return files, effective_options, frozenset(secrets)


def _has_value_at(values: Mapping[str, Any], path: str) -> bool:
    return value_at(values, path) is not None


def _values_text(item: Item, reference: Mapping[str, Any], context: Context) -> str | None:
    """Return the text that an entry of `valuesFrom` names; None if it is optional and absent."""
    name = referenced_name(item, reference)
    key = text_at(reference, "valuesKey") or VALUES_FILE
    provider = context.find_rendered_object(name)
    if provider is None and is_taken_as_absent(reference, context):
        return None
    if provider is None or "sops" in provider.value:
        state = "not in the repository" if provider is None else "encrypted"
        raise OutOfReachError(f"some values are in a {name.kind} that is {state}")
    text = data_entries_of(provider).get(key)
    if text is None and not reference.get("optional"):
        raise RenderError(f"{name.kind} {name.name} has no key {key}")
    return text


def _set_option(path: str, text: str, *, is_literal: bool) -> str:
    """Return the option of helm that sets the value at a `targetPath` as Flux would."""
    if is_literal:
        escaped = re.sub(r"[\\,\[\]{}]", r"\\\g<0>", text)
        return f"--set-string={path}={escaped}"
    is_quoted = text.startswith(("'", '"')) and text[0] == text[-1]
    if is_quoted:
        text = text.strip("'\"")
        return f"--set-string={path}={text}"
    return f"--set={path}={text}"
