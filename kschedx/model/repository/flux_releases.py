"""Turns the HelmReleases of Flux into builds.

Upstream: fluxcd/pkg chartutil/values.go; the specification of helm-controller (v2).
Differences: nothing is decrypted, and a single value from a Secret is never filled in.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.ecosystem.deploy_tools import FLUX_RELEASE, RELEASE_NAME
from kschedx.model.ecosystem.tool_options import HELM_HOOK
from kschedx.model.repository.builds import (
    Build,
    Item,
    as_json,
    first_mapping,
    items_in,
    mapping_or_empty,
    strings_in,
)
from kschedx.model.repository.charts import VALUES_FILE, Chart, local_chart, remote_chart
from kschedx.model.repository.context import Context, source_path
from kschedx.model.repository.downloads import Downloads, RemoteChart
from kschedx.model.repository.flux import destination_of, marks_of, patches_of
from kschedx.model.repository.flux_sources import (
    content_of,
    find_source,
    is_taken_as_absent,
    referenced,
    source_tree,
)
from kschedx.model.repository.helm import UNKNOWN_VALUE, HelmBuild
from kschedx.model.repository.kustomize import as_documents, kustomize
from kschedx.model.repository.plain_values import value_in, with_part
from kschedx.model.repository.problems import OutOfReachError, RenderError
from kschedx.model.repository.programs import ProgramError
from kschedx.model.repository.tree import ROOT, File
from kschedx.model.snapshot.custom_resources import mappings_in_list, split_path, value_at
from kschedx.model.snapshot.files.unrendered import KUSTOMIZATION_FILES
from kschedx.model.snapshot.snapshot import Source

_MAX_RELEASE_NAME: Final = 53
_ACTIONS: Final = ("install", "upgrade")
_HOOK: Final = ("metadata", "annotations", HELM_HOOK.key)


class FluxRelease(HelmBuild, dict=True, kw_only=True):
    """The build of a HelmRelease."""

    is_for_kustomize: bool = True
    """Flux always adds its labels with kustomize."""
    post_renderers: Sequence[Mapping[str, Any]] = ()
    """Kustomizations without resources, which change the objects in turn."""
    changes_hooks: bool = True
    """Whether the post-renderers get the hooks too."""
    disabled_events: tuple[str, ...] = ()
    """The events at which no hook runs, such as "pre-upgrade"."""

    @property
    def settings(self) -> Any:
        return super().settings, self.post_renderers, self.changes_hooks, self.disabled_events

    def render(self, downloads: Downloads) -> list[Item]:
        items = list(self._without_disabled_hooks(super().render(downloads)))
        kept = [] if self.changes_hooks else [item for item in items if _events(item)]
        return [*self._post_rendered([item for item in items if item not in kept]), *kept]

    def _without_disabled_hooks(self, items: Sequence[Item]) -> Iterator[Item]:
        for item in items:
            left = [event for event in _events(item) if event not in self.disabled_events]
            if left == _events(item):
                yield item
            elif left:
                yield replace(item, value=with_part(item.value, _HOOK, ",".join(left)))

    def _post_rendered(self, items: list[Item]) -> list[Item]:
        by_name = {item.name: item for item in items}
        for changes in self.post_renderers if items else ():
            files = {
                "all.yaml": as_documents([item.value for item in items]),
                KUSTOMIZATION_FILES[0]: as_json({"resources": ["all.yaml"], **changes}),
            }
            try:
                changed = items_in(kustomize(files, ROOT), str(self.name))
            except ProgramError as error:
                raise self.failure("a post-renderer", error) from error
            items = [replace(by_name.get(each.name, each), value=each.value) for each in changed]
        return items


def _events(item: Item) -> list[str]:
    events = value_in(item.value, _HOOK)
    return HELM_HOOK.syntax.words(events) if isinstance(events, str) else []


def helm_release(item: Item, source: Source, context: Context) -> list[Build]:
    """Return the build of a HelmRelease. Raises NotRenderedError or NotYetError."""
    spec = item.spec
    target = text_at(item.spec, "targetNamespace")
    chart, files = _chart(item, context)
    values, options, secrets = _values_from(item, context)
    renderers = (
        mapping_or_empty(each.get("kustomize"))
        for each in mappings_in_list(spec.get("postRenderers"))
    )
    release = text_at(spec, "releaseName") or _short(f"{target}-{item.name.name}".removeprefix("-"))
    without_hooks = [action for action in _ACTIONS if value_at(spec, f"{action}.disableHooks")]
    build = FluxRelease(
        name=item.name,
        source=source,
        chart=chart,
        release=release,
        namespace=target or item.name.namespace or context.tools.namespace,
        creates_namespace=not target or bool(value_at(spec, "install.createNamespace")),
        server=context.tools.server,
        values=(*files, *values, File(as_json(mapping_or_empty(spec.get("values"))))),
        options=options,
        has_defaults=not files,
        values_field=("spec", "values"),
        checks_schema=not any(value_at(spec, f"{a}.disableSchemaValidation") for a in _ACTIONS),
        post_renderers=[{"patches": patches_of(r), "images": r.get("images")} for r in renderers],
        changes_hooks=spec.get("postRenderStrategy") != "nohooks",
        disabled_events=tuple(f"{when}-{a}" for a in without_hooks for when in ("pre", "post")),
        secrets=secrets,
        destination=destination_of(spec),
        prunes=True,
        labels=marks_of(item, FLUX_RELEASE.mark),
        annotations=mapping_or_empty(value_at(spec, "commonMetadata.annotations"))
        | {RELEASE_NAME: release},
    )
    return [build.with_files()]


def _short(release: str) -> str:
    if len(release) <= _MAX_RELEASE_NAME:
        return release
    return f"{release[:40]}-{hashlib.sha256(release.encode(errors='replace')).hexdigest()[:12]}"


def _chart(item: Item, context: Context) -> tuple[Chart, list[File]]:
    """Return a release's chart, and the files that replace its default values."""
    spec = mapping_or_empty(value_at(item.spec, "chart.spec"))
    if reference := mapping_or_empty(item.spec.get("chartRef")):
        name = referenced(item, reference)
        if name.kind == "ExternalArtifact":
            return local_chart(source_tree(item, reference, ROOT, context), ROOT), []
        item = find_source(name, context)
        spec = item.spec
        if name.kind == "OCIRepository":
            repository, _, chart = text_at(spec, "url").rpartition("/")
            version = text_at(spec, "ref.semver") or text_at(spec, "ref.tag").replace("_", "+")
            return remote_chart(RemoteChart(repository, chart, version)), []
    reference = mapping_or_empty(spec.get("sourceRef"))
    chart = text_at(spec, "chart")
    paths = strings_in(spec.get("valuesFiles"))
    if reference.get("kind") == "HelmRepository":
        url = text_at(find_source(referenced(item, reference), context).spec, "url")
        if paths not in ([], ["values.yaml"]):
            raise OutOfReachError("files of values within a remote chart are not read")
        return remote_chart(RemoteChart(url, chart, text_at(spec, "version"))), []
    tree = source_tree(item, reference, source_path(chart), context)
    files = [tree.file(source_path(path)) for path in paths]
    if None in files and not spec.get("ignoreMissingValuesFiles"):
        raise RenderError(f"its file of values {paths[files.index(None)]} does not exist")
    return local_chart(tree, source_path(chart)), list(filter(None, files))


def _values_from(item: Item, context: Context) -> tuple[list[File], list[str], frozenset[str]]:
    """Return the files and the options for `valuesFrom`, and the secrets in them."""
    files, options, secrets = list[File](), dict[str, str](), set[str]()
    for reference in mappings_in_list(item.spec.get("valuesFrom")):
        kind = text_at(reference, "kind")
        path = text_at(reference, "targetPath")
        if path and kind == "Secret":  # a single value, such as a password
            options[path] = f"--set-string={path}={UNKNOWN_VALUE}"
        elif (text := _values_text(item, reference, context)) is None:
            continue
        elif path:
            options[path] = _option(path, text, is_literal=bool(reference.get("literal")))
        else:
            files.append(File(text.encode(errors="replace")))
            later = first_mapping(files[-1], "values") if options else {}
            options = {key: option for key, option in options.items() if not _sets(later, key)}
            if kind == "Secret":
                secrets.update(re.findall(r"""(?m)(?:: +|- +)["']?(.*?)["']?$""", text))
    # Below the top, Flux writes a target path into the mappings of `values` themselves.
    inline = mapping_or_empty(item.spec.get("values"))
    kept = (o for path, o in options.items() if split_path(path)[1:] or not _sets(inline, path))
    return files, list(kept), frozenset(secrets)


def _sets(values: Mapping[str, Any], path: str) -> bool:
    return value_at(values, path) is not None


def _values_text(item: Item, reference: Mapping[str, Any], context: Context) -> str | None:
    """Return the text that an entry of `valuesFrom` names; None if Flux does without it."""
    name = referenced(item, reference)
    key = text_at(reference, "valuesKey") or VALUES_FILE
    found = context.find(name)
    if found is None and is_taken_as_absent(reference, context):
        return None
    if found is None or "sops" in found.value:
        state = "not in the repository" if found is None else "encrypted"
        raise OutOfReachError(f"some values are in a {name.kind} that is {state}")
    if (text := content_of(found).get(key)) is None and not reference.get("optional"):
        raise RenderError(f"{name.kind} {name.name} has no key {key}")
    return text


def _option(path: str, text: str, *, is_literal: bool) -> str:
    if is_literal:
        escaped = re.sub(r"[\\,\[\]{}]", r"\\\g<0>", text)
        return f"--set-string={path}={escaped}"
    if text[:1] in ("'", '"') and text[0] == text[-1]:
        text = text.strip("'\"")
        return f"--set-string={path}={text}"
    return f"--set={path}={text}"
