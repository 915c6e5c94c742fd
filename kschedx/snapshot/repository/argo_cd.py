"""Turns the Applications of Argo CD into builds.

Upstream: argoproj/argo-cd reposerver/repository/repository.go and util/kustomize/kustomize.go.
Differences: a revision counts as pinned only if it looks like a commit or a version.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from posixpath import relpath
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.ecosystem.custom_resources import text_at
from kschedx.snapshot.custom_resources import value_at
from kschedx.snapshot.files.sources import ENCRYPTED, is_encrypted
from kschedx.snapshot.files.unrendered import CHART_FILE
from kschedx.snapshot.repository.builds import (
    Build,
    Gap,
    Item,
    Name,
    PlainFiles,
    as_json,
    first_mapping,
    listed,
    mapping,
    mappings,
    merged,
    texts,
)
from kschedx.snapshot.repository.charts import local_chart, remote_chart
from kschedx.snapshot.repository.context import Context, source_path
from kschedx.snapshot.repository.downloads import RemoteChart
from kschedx.snapshot.repository.helm import HelmBuild
from kschedx.snapshot.repository.kustomize import Collector, kustomization_in, with_named
from kschedx.snapshot.repository.patterns import matches
from kschedx.snapshot.repository.problems import UNKNOWN_VARIABLE, OutOfReachError, RenderError
from kschedx.snapshot.repository.tree import ROOT, File, Tree, parent_of, within
from kschedx.snapshot.snapshot import Source

_OWN_CLUSTER: Final = ("in-cluster", "https://kubernetes.default.svc")
_PINNED: Final = lazy_compile(r"[0-9a-f]{7,40}|(refs/tags/.*)|[v^~<>=]*\d+\.[\d*x].*")
_IMAGE: Final = lazy_compile(
    r"(?:(?P<name>[^=]+)=)?(?P<newName>[^@]+?)(?::(?P<newTag>[^:/@]+))?(?:@(?P<digest>.+))?"
)
_SKIPPED: Final = b"+argocd:skip-file-rendering"


class _Source(Record):
    """One source of an Application, with the place of its files."""

    application: Item
    field: tuple[str | int, ...]
    spec: Mapping[str, Any]
    tree: Tree
    folder: str
    name: Name
    place: Source


def application(item: Item, source: Source, context: Context) -> list[Build]:
    """Return a build for each source of an Application. Raises NotRenderedError."""
    spec, builds = item.spec, list[Build]()
    several = mappings(spec.get("sources"))
    for number, each in enumerate(several or [mapping(spec.get("source"))]):
        if each.get("ref") and not (each.get("path") or each.get("chart")):
            continue
        name = item.name._replace(name=f"{item.name.name}, source {number + 1}")
        field = ("spec", "sources", number) if several else ("spec", "source")
        folder = source_path(text_at(each, "path"))
        tree = context.tree if each.get("chart") else _repository(each, folder, context)
        its = _Source(item, field, each, tree, folder, name if builds else item.name, source)
        builds.append(_build(its, context))
    destination = text_at(spec, "destination.name") or text_at(spec, "destination.server")
    automated = value_at(spec, "syncPolicy.automated")
    return [
        replace(
            build,
            namespace=build.namespace or text_at(spec, "destination.namespace"),
            destination="" if destination.rstrip("/") in _OWN_CLUSTER else destination,
            prunes=None if automated is None else bool(mapping(automated).get("prune")),
        )
        for build in builds
    ]


def _repository(spec: Mapping[str, Any], folder: str, context: Context) -> Tree:
    url, revision = text_at(spec, "repoURL"), text_at(spec, "targetRevision")
    return context.repository(url, revision, folder, is_pinned=bool(_PINNED.fullmatch(revision)))


def _build(source: _Source, context: Context) -> Build:
    tree, folder = source.tree, source.folder
    if source.spec.get("chart"):
        return _helm(source, context)
    if not tree.is_folder(folder):
        raise RenderError(f"its path {folder} does not exist")
    names = ".argocd-source.yaml", f".argocd-source-{source.application.name.name}.yaml"
    overrides = [first_mapping(tree.file(within(folder, name)), name) for name in names]
    source = replace(source, spec=merged((source.spec, *overrides)))
    stated = [key for key in ("plugin", "kustomize", "helm", "directory") if key in source.spec]
    if "plugin" in stated:
        raise OutOfReachError("a plugin of Argo CD is not run")
    if (found := kustomization_in(tree, folder)) and stated[:1] in ([], ["kustomize"]):
        return _kustomize(source, found[1], context)
    if tree.file(within(folder, CHART_FILE)) and stated[:1] in ([], ["helm"]):
        return _helm(source, context)
    return _directory(source)


def _kustomize(source: _Source, written: Mapping[str, Any], context: Context) -> Build:
    options, value = mapping(source.spec.get("kustomize")), dict(written)
    value |= {k: options[k] for k in ("namePrefix", "nameSuffix", "namespace") if options.get(k)}
    for key in ("patches", "components"):
        value[key] = [*listed(value.get(key)), *listed(options.get(key))]
    images = (_IMAGE.fullmatch(each) for each in texts(options.get("images")))
    changes = [
        {"name": match["newName"], **{k: v for k, v in match.groupdict().items() if v}}
        for match in filter(None, images)
    ]
    value["images"] = with_named(value.get("images"), changes)
    counts = [
        {"name": each.get("name"), "count": int(count)}
        for each in mappings(options.get("replicas"))
        if (count := text_at(each, "count")).isdecimal()
    ]
    value["replicas"] = with_named(value.get("replicas"), counts)
    if pairs := mapping(options.get("commonLabels")):
        labels = {
            "pairs": pairs,
            "includeSelectors": not options.get("labelWithoutSelector"),
            "includeTemplates": bool(options.get("labelIncludeTemplates")),
        }
        value["labels"] = [*listed(value.get("labels")), labels]
    annotations = (mapping(each.get("commonAnnotations")) for each in (value, options))
    value["commonAnnotations"] = merged(annotations)
    collector = Collector(context.tools.downloads, context.tools.server)
    return collector.build(source.tree, source.folder, value, source.name, source.place)


def _helm(source: _Source, context: Context) -> Build:
    spec, options = source.spec, mapping(source.spec.get("helm"))
    if name := text_at(spec, "chart"):
        url = text_at(spec, "repoURL")
        url = url if "://" in url else f"oci://{url}"
        chart = remote_chart(RemoteChart(url, name, text_at(spec, "targetRevision")))
    else:
        chart = local_chart(source.tree, source.folder)
    files = [f for path in texts(options.get("valueFiles")) for f in _values(source, path, context)]
    # valuesObject replaces values.
    key = "values" if options.get("values") and not options.get("valuesObject") else "valuesObject"
    inline = options.get(key) or {}
    files.append(
        File(inline.encode(errors="replace") if isinstance(inline, str) else as_json(inline))
    )
    if options.get("fileParameters"):
        raise OutOfReachError("fileParameters are not read")
    destination = text_at(source.application.spec, "destination.namespace")
    return HelmBuild(
        name=source.name,
        source=source.place,
        chart=chart,
        release=text_at(options, "releaseName") or source.application.name.name,
        namespace=text_at(options, "namespace") or destination or context.tools.namespace,
        server=context.tools.server,
        values=files,
        options=list(_parameters(mappings(options.get("parameters")))),
        values_field=(*source.field, "helm", key) if inline or not files[:-1] else (),
    ).with_files()


def _parameters(parameters: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    for each in parameters:
        option = "--set-string" if each.get("forceString") else "--set"
        value = text_at(each, "value")
        value = value if value.startswith("{") else value.replace("\\,", ",").replace(",", "\\,")
        yield f"{option}={text_at(each, 'name')}={value}"


def _values(source: _Source, path: str, context: Context) -> list[File]:
    """Return the files that an entry of `valueFiles` stands for."""
    tree, folder = source.tree, ROOT if path.startswith("/") else source.folder
    if "://" in path:
        raise OutOfReachError("values at a URL are not read")
    if path.startswith("$"):
        reference, _, path = path[1:].partition("/")
        others = mappings(source.application.spec.get("sources"))
        other = next((each for each in others if each.get("ref") == reference), None)
        if other is None:
            raise OutOfReachError(UNKNOWN_VARIABLE)
        tree, folder = _repository(other, parent_of(source_path(path)), context), ROOT
    elif source.spec.get("chart"):
        if path == "values.yaml":
            return []
        raise OutOfReachError("files of values within a remote chart are not read")
    path = within(folder, path.lstrip("/"))
    paths = [path]
    if "*" in path:
        start = parent_of(path.partition("*")[0] + "*")
        paths = sorted(each for each in tree.below(start) if matches(each, path))
    files = list(filter(None, map(tree.file, paths)))
    if not files and not value_at(source.spec, "helm.ignoreMissingValueFiles"):
        raise RenderError(f"its file of values {path} does not exist")
    if any(is_encrypted(file.content) for file in files):
        raise OutOfReachError(ENCRYPTED)
    return files


def _directory(source: _Source) -> Build:
    options, folder = mapping(source.spec.get("directory")), source.folder
    include, exclude = text_at(options, "include"), text_at(options, "exclude")
    files, gaps = {}, []
    for path in source.tree.below(folder):
        inner, file = relpath(path, folder), source.tree.file(path)
        is_wanted = options.get("recurse") or "/" not in inner
        is_wanted = is_wanted and not matches(inner, exclude, any_depth=True)
        if not (file and is_wanted and matches(inner, include or "*", any_depth=True)):
            continue
        if path.endswith(".jsonnet"):
            gaps.append(Gap(file.origin, "Jsonnet is not rendered"))
        elif is_encrypted(file.content):
            gaps.append(Gap(file.origin, ENCRYPTED))
        elif path.endswith((".yaml", ".yml", ".json")) and _SKIPPED not in file.content:
            files[path] = file
    return PlainFiles(name=source.name, source=source.place, files=files, gaps=tuple(gaps))
