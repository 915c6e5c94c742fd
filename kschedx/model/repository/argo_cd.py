"""Turns the Applications of Argo CD into builds.

Upstream: argoproj/argo-cd reposerver/repository/repository.go and util/kustomize/kustomize.go.
Differences: a revision counts as pinned only if it looks like a commit or a version. Of
`ignoreDifferences`, only plain paths are understood.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from posixpath import relpath
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.path_patterns import matches
from kschedx.base.record import Record, replace
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.ecosystem.deploy_tools import ARGO_CD
from kschedx.model.repository.builds import (
    Build,
    BuildGap,
    Item,
    KeptField,
    Name,
    PlainFiles,
    as_json,
    first_mapping,
    mapping_or_empty,
    merge_values,
    strings_in,
)
from kschedx.model.repository.charts import local_chart, remote_chart
from kschedx.model.repository.context import Context, source_path
from kschedx.model.repository.downloads import RemoteChart
from kschedx.model.repository.helm import UNKNOWN_VALUE, HelmBuild, capability_options
from kschedx.model.repository.kustomize import Collector, kustomization_in, with_named
from kschedx.model.repository.problems import UNKNOWN_VARIABLE, OutOfReachError, RenderError
from kschedx.model.repository.source_fields import require_read
from kschedx.model.repository.tree import ROOT, File, Tree, parent_folder, within
from kschedx.model.snapshot.custom_resources import list_or_empty, mappings_in_list, value_at
from kschedx.model.snapshot.files.sources import ENCRYPTED, is_encrypted
from kschedx.model.snapshot.files.unrendered import CHART_FILE
from kschedx.model.snapshot.snapshot import Source

_OWN_CLUSTER: Final = ("in-cluster", "https://kubernetes.default.svc")
_PINNED: Final = lazy_compile(r"[0-9a-f]{7,40}|(refs/tags/.*)|[v^~<>=]*\d+\.[\d*x].*")
_IMAGE: Final = lazy_compile(
    r"(?:(?P<name>[^=]+)=)?(?P<newName>[^@]+?)(?::(?P<newTag>[^:/@]+))?(?:@(?P<digest>.+))?"
)
_SKIPPED: Final = b"+argocd:skip-file-rendering"
_VARIABLE: Final = lazy_compile(r"\$(?:(\$)|\{(\w+)\}|(\w+))")
_GLOB: Final = lazy_compile(r"[*?[]")
_OF_EACH_OBJECT: Final = tuple(
    option.word
    for option in (*ARGO_CD.keep, ARGO_CD.prune_last, ARGO_CD.replace, ARGO_CD.server_side)
    if option
)
"""The sync options that an object can also have itself.

`Force=true` is not among them: Argo CD reads it only from an object (controller/sync.go).
"""


class _Source(Record):
    """One source of an Application, with the place of its files."""

    application: Item
    field: tuple[str | int, ...]
    spec: Mapping[str, Any]
    tree: Tree
    folder: str
    name: Name
    place: Source

    def expanded(self, text: str) -> str:
        """Return a text with the variables of the build, such as $ARGOCD_APP_NAME, filled in."""
        application = self.application
        known = {
            "$": "$",
            "ARGOCD_APP_NAME": application.name.name,
            "ARGOCD_APP_NAMESPACE": text_at(application.spec, "destination.namespace"),
            "ARGOCD_APP_PROJECT_NAME": text_at(application.spec, "project"),
            "ARGOCD_APP_SOURCE_PATH": text_at(self.spec, "path"),
            "ARGOCD_APP_SOURCE_REPO_URL": text_at(self.spec, "repoURL"),
            "ARGOCD_APP_SOURCE_TARGET_REVISION": text_at(self.spec, "targetRevision"),
        }

        def value(match: re.Match[str]) -> str:
            name = match[1] or match[2] or match[3]
            return known.get(name, UNKNOWN_VALUE if name.startswith("ARGOCD_APP_REVISION") else "")

        return _VARIABLE.sub(value, text)


def application(item: Item, source: Source, context: Context) -> list[Build]:
    """Return a build for each source of an Application. Raises NotRenderedError."""
    spec = item.spec
    builds = list[Build]()
    several = mappings_in_list(spec.get("sources"))
    for number, each in enumerate(several or [mapping_or_empty(spec.get("source"))]):
        if each.get("ref") and not (each.get("path") or each.get("chart")):
            continue
        name = item.name._replace(name=f"{item.name.name}, source {number + 1}")
        field = ("spec", "sources", number) if several else ("spec", "source")
        folder = source_path(text_at(each, "path"))
        tree = context.tree if each.get("chart") else _repository(each, folder, context)
        its = _Source(item, field, each, tree, folder, name if builds else item.name, source)
        builds.append(_build(its, context))
    automated = value_at(spec, "syncPolicy.automated")
    options = _sync_options(spec)
    is_automated = automated is not None and mapping_or_empty(automated).get("enabled") is not False
    return [
        replace(
            build,
            namespace=build.namespace or text_at(spec, "destination.namespace"),
            destination=destination_of(spec),
            prunes=bool(mapping_or_empty(automated).get("prune")) if is_automated else None,
            sync_options=tuple(each for each in options if each in _OF_EACH_OBJECT),
            kept_fields=tuple(_kept_fields(spec)),
            creates_namespace="CreateNamespace=true" in options,
            added=tuple(_managed_namespace(spec, source)),
        )
        for build in builds
    ]


def destination_of(spec: Mapping[str, Any]) -> str:
    """Return the name for the cluster that gets the objects; empty for Argo CD's own."""
    destination = text_at(spec, "destination.name") or text_at(spec, "destination.server")
    return "" if destination.rstrip("/") in _OWN_CLUSTER else destination


def _sync_options(spec: Mapping[str, Any]) -> list[str]:
    return strings_in(value_at(spec, "syncPolicy.syncOptions"))


def _managed_namespace(spec: Mapping[str, Any], source: Source) -> Iterator[Item]:
    metadata = mapping_or_empty(value_at(spec, "syncPolicy.managedNamespaceMetadata"))
    name = text_at(spec, "destination.namespace")
    if metadata and name and "CreateNamespace=true" in _sync_options(spec):
        # Argo CD does not track such a namespace, and so does not delete it.
        kept = {"argocd.argoproj.io/sync-options": "Prune=false,Delete=false"}
        metadata = metadata | {"annotations": mapping_or_empty(metadata.get("annotations")) | kept}
        value = {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata | {"name": name}}
        yield Item(value, source)


def _kept_fields(spec: Mapping[str, Any]) -> Iterator[KeptField]:
    """Yield the fields of `ignoreDifferences`, if a sync leaves them alone."""
    is_respected = "RespectIgnoreDifferences=true" in _sync_options(spec)
    for rule in mappings_in_list(spec.get("ignoreDifferences")) if is_respected else ():
        objects = Name(*(text_at(rule, key) for key in ("kind", "namespace", "name")))
        paths = [each.replace("/", ".") for each in strings_in(rule.get("jsonPointers"))]
        paths += (re.split(r"[ |(]", each)[0] for each in strings_in(rule.get("jqPathExpressions")))
        paths += [""] if rule.get("managedFieldsManagers") else []  # they may own any field
        yield from (KeptField(text_at(rule, "group"), objects, each.strip(".")) for each in paths)


def repository_at(url: str, revision: str, folder: str, context: Context) -> Tree:
    """Return the tree that has a folder at a revision. Raises NotRenderedError."""
    return context.repository(url, revision, folder, is_pinned=bool(_PINNED.fullmatch(revision)))


def _repository(spec: Mapping[str, Any], folder: str, context: Context) -> Tree:
    return repository_at(text_at(spec, "repoURL"), text_at(spec, "targetRevision"), folder, context)


def _build(source: _Source, context: Context) -> Build:
    tree = source.tree
    folder = source.folder
    if source.spec.get("chart"):
        return _helm(source, context)
    if not tree.is_folder(folder):
        raise RenderError(f"its path {folder} does not exist")
    names = ".argocd-source.yaml", f".argocd-source-{source.application.name.name}.yaml"
    overrides = [first_mapping(tree.file(within(folder, name)), name) for name in names]
    source = replace(source, spec=merge_values((source.spec, *overrides)))
    require_read("Application", {"source": source.spec})
    if source.spec.get("plugin") is not None:
        raise OutOfReachError("a plugin of Argo CD is not run")
    # A block in which nothing is set does not decide the type.
    blocks = (key for key in ("kustomize", "helm", "directory") if _is_set(source.spec.get(key)))
    stated = next(blocks, "")
    if (found := kustomization_in(tree, folder)) and stated in ("", "kustomize"):
        return _kustomize(source, found[1], context)
    if tree.file(within(folder, CHART_FILE)) and stated in ("", "helm"):
        return _helm(source, context)
    if stated in ("kustomize", "helm"):
        raise RenderError(f"it has options for {stated}, but {folder} is not made for that")
    return _directory(source)


def _is_set(value: Any) -> bool:
    return any(map(_is_set, value.values())) if isinstance(value, dict) else bool(value)


def _kustomize(source: _Source, written: Mapping[str, Any], context: Context) -> Build:
    options = mapping_or_empty(source.spec.get("kustomize"))
    value = dict(written)
    value |= {k: options[k] for k in ("namePrefix", "nameSuffix", "namespace") if options.get(k)}
    components = strings_in(options.get("components"))
    if options.get("ignoreMissingComponents"):
        components = [c for c in components if source.tree.is_folder(within(source.folder, c))]
    value["components"] = [*list_or_empty(value.get("components")), *components]
    value["patches"] = [
        *list_or_empty(value.get("patches")),
        *list_or_empty(options.get("patches")),
    ]
    images = (_IMAGE.fullmatch(source.expanded(each)) for each in strings_in(options.get("images")))
    changes = [
        {"name": match["newName"], **{k: v for k, v in match.groupdict().items() if v}}
        for match in filter(None, images)
    ]
    value["images"] = with_named(value.get("images"), changes)
    counts = [
        {"name": each.get("name"), "count": int(count)}
        for each in mappings_in_list(options.get("replicas"))
        if (count := text_at(each, "count")).isdecimal()
    ]
    value["replicas"] = with_named(value.get("replicas"), counts)
    if pairs := mapping_or_empty(options.get("commonLabels")):
        labels = {
            "pairs": {key: source.expanded(str(text)) for key, text in pairs.items()},
            "includeSelectors": not options.get("labelWithoutSelector"),
            "includeTemplates": bool(options.get("labelIncludeTemplates")),
        }
        value["labels"] = [*list_or_empty(value.get("labels")), labels]
    annotations = mapping_or_empty(options.get("commonAnnotations"))
    if options.get("commonAnnotationsEnvsubst"):
        annotations = {key: source.expanded(str(text)) for key, text in annotations.items()}
    value["commonAnnotations"] = mapping_or_empty(value.get("commonAnnotations")) | annotations
    collector = Collector(
        context.tools.downloads, context.tools.server, capability_options(options)
    )
    return collector.build(source.tree, source.folder, value, source.name, source.place)


def _helm(source: _Source, context: Context) -> Build:
    spec = source.spec
    options = mapping_or_empty(source.spec.get("helm"))
    if name := text_at(spec, "chart"):
        url = text_at(spec, "repoURL")
        url = url if "://" in url else f"oci://{url}"
        chart = remote_chart(RemoteChart(url, name, text_at(spec, "targetRevision")))
    else:
        chart = local_chart(source.tree, source.folder)
    files = _value_files(source, context)
    # valuesObject replaces values.
    key = "values" if options.get("values") and not options.get("valuesObject") else "valuesObject"
    inline = options.get(key) or {}
    files.append(
        File(inline.encode(errors="replace") if isinstance(inline, str) else as_json(inline))
    )
    destination = text_at(source.application.spec, "destination.namespace")
    return HelmBuild(
        name=source.name,
        source=source.place,
        chart=chart,
        release=text_at(options, "releaseName") or source.application.name.name,
        namespace=text_at(options, "namespace") or destination or context.tools.namespace,
        server=context.tools.server,
        values=files,
        options=[*_parameters(source), *capability_options(options)],
        checks_schema=not options.get("skipSchemaValidation"),
        values_field=(*source.field, "helm", key) if inline or not files[:-1] else (),
    ).with_files()


def _parameters(source: _Source) -> Iterator[str]:
    for each in mappings_in_list(value_at(source.spec, "helm.parameters")):
        option = "--set-string" if each.get("forceString") else "--set"
        value = source.expanded(text_at(each, "value"))
        value = value if value.startswith("{") else value.replace("\\,", ",").replace(",", "\\,")
        yield f"{option}={text_at(each, 'name')}={value}"


def _value_files(source: _Source, context: Context) -> list[File]:
    """Return the files of `valueFiles`, each once. A pattern skips those that are also named."""
    entries = strings_in(value_at(source.spec, "helm.valueFiles"))
    found = [(_GLOB.search(e), file) for e in entries for file in _values(source, e, context)]
    named = {file for by_pattern, file in found if not by_pattern}
    files = (file for by_pattern, file in found if not (by_pattern and file in named))
    return list(dict.fromkeys(files))


def _values(source: _Source, path: str, context: Context) -> list[File]:
    """Return the files that an entry of `valueFiles` stands for."""
    tree, folder = source.tree, ROOT if path.startswith("/") else source.folder
    if "://" in path:
        raise OutOfReachError("values at a URL are not read")
    if path.startswith("$") and not path.lstrip("${").startswith("ARGOCD_"):
        reference, _, path = path[1:].partition("/")
        others = mappings_in_list(source.application.spec.get("sources"))
        other = next((each for each in others if each.get("ref") == reference), None)
        if other is None:
            raise OutOfReachError(UNKNOWN_VARIABLE)
        tree, folder = _repository(other, parent_folder(source_path(path)), context), ROOT
    elif source.spec.get("chart"):
        if path == "values.yaml":
            return []
        raise OutOfReachError("files of values within a remote chart are not read")
    path = within(folder, source.expanded(path).lstrip("/"))
    if UNKNOWN_VALUE in path:
        raise OutOfReachError(UNKNOWN_VARIABLE)
    paths = [path]
    if _GLOB.search(path):
        start = parent_folder(_GLOB.split(path)[0] + "*")
        paths = sorted(each for each in tree.below(start) if matches(each, path))
    files = list(filter(None, map(tree.file, paths)))
    if not files and not value_at(source.spec, "helm.ignoreMissingValueFiles"):
        raise RenderError(f"its file of values {path} does not exist")
    if any(is_encrypted(file.content) for file in files):
        raise OutOfReachError(ENCRYPTED)
    return files


def _directory(source: _Source) -> Build:
    options = mapping_or_empty(source.spec.get("directory"))
    folder = source.folder
    include = text_at(options, "include")
    exclude = text_at(options, "exclude")
    files = {}
    gaps = []
    for path in source.tree.below(folder, lambda _: bool(options.get("recurse"))):
        inner = relpath(path, folder)
        file = source.tree.file(path)
        is_wanted = options.get("recurse") or "/" not in inner
        is_wanted = is_wanted and not matches(inner, exclude, any_depth=True)
        if not (file and is_wanted and matches(inner, include or "*", any_depth=True)):
            continue
        if path.endswith(".jsonnet"):
            gaps.append(BuildGap(file.origin, "Jsonnet is not rendered"))
        elif is_encrypted(file.content):
            gaps.append(BuildGap(file.origin, ENCRYPTED))
        elif path.endswith((".yaml", ".yml", ".json")) and _SKIPPED not in file.content:
            files[path] = file
    return PlainFiles(name=source.name, source=source.place, files=files, gaps=tuple(gaps))
