"""Turns an Application of Argo CD into builds, so that `kschedx check` sees what it deploys.

A *build* is one run of kustomize or Helm, or a set of plain files, with all that decides its
output. Each source of an Application gives one. For example, a source with `path: charts/web` and
`helm.valueFiles` becomes a `HelmBuild` of that chart with those values. Nothing is rendered here.
OutOfReachError means that kschedx cannot know the output, and RenderError that Argo CD would fail
too.

Upstream: argoproj/argo-cd reposerver/repository/repository.go and util/kustomize/kustomize.go.
Differences: a revision counts as pinned only if it looks like a commit or a version. Of
`ignoreDifferences`, only plain paths are understood.
"""

import re
from collections.abc import Iterator, Mapping
from posixpath import relpath
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import (
    Address,
    has_any_value,
    list_or_empty,
    mapping_or_empty,
    mappings_in_list,
    text_at,
    value_at,
)
from kschedx.base.path_patterns import matches
from kschedx.base.record import Record, replace
from kschedx.input.files.sources import ENCRYPTED, is_encrypted
from kschedx.input.files.unrendered import CHART_FILE
from kschedx.input.repository.builds import (
    Build,
    BuildGap,
    Item,
    KeptField,
    Name,
    PlainFiles,
    as_json,
    first_mapping,
    merge_values,
    strings_in,
)
from kschedx.input.repository.charts import local_chart, remote_chart
from kschedx.input.repository.context import Context, source_path
from kschedx.input.repository.downloads import RemoteChart
from kschedx.input.repository.helm import UNKNOWN_VALUE, HelmBuild, capability_options
from kschedx.input.repository.kustomize import kustomization_in, merge_by_name
from kschedx.input.repository.kustomize_collector import KustomizeCollector
from kschedx.input.repository.problems import UNKNOWN_VARIABLE, OutOfReachError, RenderError
from kschedx.input.repository.source_fields import require_known_fields
from kschedx.input.repository.tree import ROOT, File, Tree, join_in_tree, parent_folder
from kschedx.model.ecosystem.deploy_tools import ARGO_CD
from kschedx.model.snapshot.snapshot import Source

OWN_CLUSTER: Final = ("in-cluster", "https://kubernetes.default.svc")
"""The name and the address of the destination that is the cluster in which Argo CD runs."""
_PINNED_REVISION: Final = lazy_compile(r"[0-9a-f]{7,40}|(refs/tags/.*)|[v^~<>=]*\d+\.[\d*x].*")
"""Matches a revision that is a commit, a tag or a version, and so is not a branch."""
_IMAGE_OVERRIDE: Final = lazy_compile(
    r"(?:(?P<name>[^=]+)=)?(?P<newName>[^@]+?)(?::(?P<newTag>[^:/@]+))?(?:@(?P<digest>.+))?"
)
"""Matches an entry of `kustomize.images`. The groups are named like kustomize's own fields."""
_SKIP_MARKER: Final = b"+argocd:skip-file-rendering"
"""The comment with which a file tells Argo CD not to read it as a manifest."""
_VARIABLE: Final = lazy_compile(r"\$(?:(\$)|\{(\w+)\}|(\w+))")
"""Matches $NAME, ${NAME}, and $$, which stands for a dollar sign."""
_GLOB: Final = lazy_compile(r"[*?[]")
_PER_OBJECT_SYNC_OPTIONS: Final = tuple(
    option.enabling_value
    for option in (
        *ARGO_CD.keep_options,
        ARGO_CD.prune_last_option,
        ARGO_CD.replace_option,
        ARGO_CD.server_side_option,
    )
    if option
)
"""The sync options of an Application that an object can also state in its own annotation.

`Force=true` is not among them: Argo CD reads it only from an object (controller/sync.go).
"""


class _ApplicationSource(Record):
    """One source of an Application, with the location of its files."""

    application: Item
    field: Address
    """The path of the source in the Application, such as ("spec", "sources", 0)."""
    spec: Mapping[str, Any]
    tree: Tree
    """The files of the repository that the source names."""
    folder: str
    name: Name
    """The name for the source's build."""
    place: Source
    """The file and line in which the Application is written."""

    def expand_variables(self, text: str) -> str:
        """Fill in the variables of Argo CD's build environment, such as $ARGOCD_APP_NAME."""
        application = self.application
        variables = {
            "$": "$",
            "ARGOCD_APP_NAME": application.name.name,
            "ARGOCD_APP_NAMESPACE": text_at(application.spec, "destination.namespace"),
            "ARGOCD_APP_PROJECT_NAME": text_at(application.spec, "project"),
            "ARGOCD_APP_SOURCE_PATH": text_at(self.spec, "path"),
            "ARGOCD_APP_SOURCE_REPO_URL": text_at(self.spec, "repoURL"),
            "ARGOCD_APP_SOURCE_TARGET_REVISION": text_at(self.spec, "targetRevision"),
        }

        def value_of(match: re.Match[str]) -> str:
            name = match[1] or match[2] or match[3]
            # The commit is known only at the time of the sync.
            if name.startswith("ARGOCD_APP_REVISION"):
                return UNKNOWN_VALUE
            return variables.get(name, "")

        return _VARIABLE.sub(value_of, text)


def builds_of_application(item: Item, source: Source, context: Context) -> list[Build]:
    """Return a build for each source of the Application `item`. Raises NotRenderedError.

    `source` is the file and line in which the Application is written.
    """
    builds = _builds_of_sources(item, source, context)
    spec = item.spec
    options = _sync_options(spec)
    return [
        replace(
            build,
            namespace=build.namespace or text_at(spec, "destination.namespace"),
            destination=destination_of(spec),
            prunes=_prunes(spec),
            sync_options=tuple(option for option in options if option in _PER_OBJECT_SYNC_OPTIONS),
            kept_fields=tuple(_kept_fields(spec)),
            creates_namespace="CreateNamespace=true" in options,
            added_objects=tuple(_managed_namespace(spec, source)),
        )
        for build in builds
    ]


def _builds_of_sources(item: Item, place: Source, context: Context) -> list[Build]:
    """Return the builds of an Application's sources, still without its sync policy."""
    builds = list[Build]()
    listed_sources = mappings_in_list(item.spec.get("sources"))
    source_specs = listed_sources or [mapping_or_empty(item.spec.get("source"))]
    for index, spec in enumerate(source_specs):
        # A source with only a `ref` deploys nothing. It provides files of values to the others.
        if spec.get("ref") and not (spec.get("path") or spec.get("chart")):
            continue
        name = item.name
        if builds:  # the first build has the Application's own name
            name = name._replace(name=f"{name.name}, source {index + 1}")
        field = ("spec", "sources", index) if listed_sources else ("spec", "source")
        folder = source_path(text_at(spec, "path"))
        # With `chart`, the URL names a Helm repository, so there is no git repository to look up.
        tree = context.tree if spec.get("chart") else _repository_of_source(spec, folder, context)
        builds.append(
            _build_of_source(
                _ApplicationSource(item, field, spec, tree, folder, name, place), context
            )
        )
    return builds


def _prunes(spec: Mapping[str, Any]) -> bool | None:
    """Return whether an Application prunes; None if it is synced by hand, so a person decides."""
    automated = value_at(spec, "syncPolicy.automated")
    if automated is None or mapping_or_empty(automated).get("enabled") is False:
        return None
    return bool(mapping_or_empty(automated).get("prune"))


def destination_of(spec: Mapping[str, Any]) -> str:
    """Return the name or URL of the cluster that an Application deploys to; empty for Argo CD's."""
    destination = text_at(spec, "destination.name") or text_at(spec, "destination.server")
    return "" if destination.rstrip("/") in OWN_CLUSTER else destination


def _sync_options(spec: Mapping[str, Any]) -> list[str]:
    return strings_in(value_at(spec, "syncPolicy.syncOptions"))


def _managed_namespace(spec: Mapping[str, Any], source: Source) -> Iterator[Item]:
    """Yield the Namespace that Argo CD creates with `managedNamespaceMetadata`, if there is one."""
    metadata = mapping_or_empty(value_at(spec, "syncPolicy.managedNamespaceMetadata"))
    name = text_at(spec, "destination.namespace")
    if metadata and name and "CreateNamespace=true" in _sync_options(spec):
        # Argo CD does not track such a namespace, and so does not delete it.
        never_delete = {"argocd.argoproj.io/sync-options": "Prune=false,Delete=false"}
        annotations = mapping_or_empty(metadata.get("annotations")) | never_delete
        metadata = metadata | {"annotations": annotations, "name": name}
        yield Item({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}, source)


def _kept_fields(spec: Mapping[str, Any]) -> Iterator[KeptField]:
    """Yield the fields of `ignoreDifferences` that a sync leaves as the cluster has them."""
    # Without this option, the fields are ignored only in the diff, and a sync overwrites them.
    if "RespectIgnoreDifferences=true" not in _sync_options(spec):
        return
    for rule in mappings_in_list(spec.get("ignoreDifferences")):
        objects = Name(text_at(rule, "kind"), text_at(rule, "namespace"), text_at(rule, "name"))
        paths = [pointer.replace("/", ".") for pointer in strings_in(rule.get("jsonPointers"))]
        for expression in strings_in(rule.get("jqPathExpressions")):
            paths.append(re.split(r"[ |(]", expression)[0])  # only the path at its start
        if rule.get("managedFieldsManagers"):
            paths.append("")  # those managers may own any field
        for path in paths:
            yield KeptField(text_at(rule, "group"), objects, path.strip("."))


def repository_at(url: str, revision: str, folder: str, context: Context) -> Tree:
    """Return the files of the repository at `url` in a revision. Raises NotRenderedError.

    `folder` is a path that the repository should have. If git has no remote, that path decides
    whether the repository is the one being checked.
    """
    return context.repository_tree(
        url, revision, folder, is_pinned=bool(_PINNED_REVISION.fullmatch(revision))
    )


def _repository_of_source(spec: Mapping[str, Any], folder: str, context: Context) -> Tree:
    return repository_at(text_at(spec, "repoURL"), text_at(spec, "targetRevision"), folder, context)


def _build_of_source(source: _ApplicationSource, context: Context) -> Build:
    """Return the build of one source, with the tool that Argo CD would choose for it."""
    tree = source.tree
    folder = source.folder
    if source.spec.get("chart"):
        return _helm_build(source, context)
    if not tree.is_folder(folder):
        raise RenderError(f"its path {folder} does not exist", lacks_path=True)
    # Argo CD lets these files in the folder override the settings of the source.
    names = ".argocd-source.yaml", f".argocd-source-{source.application.name.name}.yaml"
    overrides = [first_mapping(tree.file(join_in_tree(folder, name)), name) for name in names]
    source = replace(source, spec=merge_values((source.spec, *overrides)))
    require_known_fields("Application", {"source": source.spec})
    if source.spec.get("plugin") is not None:
        raise OutOfReachError("a plugin of Argo CD is not run")
    stated_tool = _stated_tool(source.spec)
    path_and_content = kustomization_in(tree, folder)
    # If the source states no tool, the files decide: a kustomization first, then a chart.
    if path_and_content and stated_tool in ("", "kustomize"):
        _, kustomization = path_and_content
        return _kustomize_build(source, kustomization, context)
    if tree.file(join_in_tree(folder, CHART_FILE)) and stated_tool in ("", "helm"):
        return _helm_build(source, context)
    if stated_tool in ("kustomize", "helm"):
        raise RenderError(f"it has options for {stated_tool}, but {folder} is not made for that")
    return _directory_build(source)


def _stated_tool(spec: Mapping[str, Any]) -> str:
    """Return the tool for which a source has options; empty if its files decide the tool."""
    for tool in ("kustomize", "helm", "directory"):
        # A block in which nothing is set, such as `helm: {}`, does not decide.
        if has_any_value(spec.get(tool)):
            return tool
    return ""


def _kustomize_build(
    source: _ApplicationSource, original: Mapping[str, Any], context: Context
) -> Build:
    """Return the build of the kustomization `original`, edited with the source's options."""
    options = mapping_or_empty(source.spec.get("kustomize"))
    edited = dict(original)
    for key in ("namePrefix", "nameSuffix", "namespace"):
        if options.get(key):
            edited[key] = options[key]
    components = strings_in(options.get("components"))
    if options.get("ignoreMissingComponents"):
        components = [
            path for path in components if source.tree.is_folder(join_in_tree(source.folder, path))
        ]
    edited["components"] = [*list_or_empty(edited.get("components")), *components]
    edited["patches"] = [
        *list_or_empty(edited.get("patches")),
        *list_or_empty(options.get("patches")),
    ]
    edited["images"] = merge_by_name(edited.get("images"), _image_overrides(source, options))
    edited["replicas"] = merge_by_name(edited.get("replicas"), _replica_overrides(options))
    if common_labels := mapping_or_empty(options.get("commonLabels")):
        labels = {
            "pairs": _expand_values(source, common_labels),
            "includeSelectors": not options.get("labelWithoutSelector"),
            "includeTemplates": bool(options.get("labelIncludeTemplates")),
        }
        edited["labels"] = [*list_or_empty(edited.get("labels")), labels]
    annotations = mapping_or_empty(options.get("commonAnnotations"))
    if options.get("commonAnnotationsEnvsubst"):
        annotations = _expand_values(source, annotations)
    edited["commonAnnotations"] = mapping_or_empty(edited.get("commonAnnotations")) | annotations
    collector = KustomizeCollector(
        context.tools.downloads, context.tools.kube_version, capability_options(options)
    )
    return collector.build(source.tree, source.folder, edited, source.name, source.place)


def _expand_values(source: _ApplicationSource, mapping: Mapping[str, Any]) -> dict[str, str]:
    return {key: source.expand_variables(str(value)) for key, value in mapping.items()}


def _image_overrides(
    source: _ApplicationSource, options: Mapping[str, Any]
) -> list[dict[str, Any]]:
    """Turn texts such as "nginx=mirror/nginx:1.27" into entries of a kustomization's `images`."""
    overrides: list[dict[str, Any]] = []
    for text in strings_in(options.get("images")):
        if match := _IMAGE_OVERRIDE.fullmatch(source.expand_variables(text)):
            stated = {field: value for field, value in match.groupdict().items() if value}
            # Without "name=", the entry is for the image that it names.
            overrides.append({"name": match["newName"], **stated})
    return overrides


def _replica_overrides(options: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the entries for a kustomization's `replicas`, with each count as a number."""
    overrides: list[dict[str, Any]] = []
    for entry in mappings_in_list(options.get("replicas")):
        count = text_at(entry, "count")
        if count.isdecimal():
            overrides.append({"name": entry.get("name"), "count": int(count)})
    return overrides


def _helm_build(source: _ApplicationSource, context: Context) -> Build:
    spec = source.spec
    options = mapping_or_empty(source.spec.get("helm"))
    if chart_name := text_at(spec, "chart"):
        url = text_at(spec, "repoURL")
        if "://" not in url:  # Argo CD writes an OCI registry without a scheme
            url = f"oci://{url}"
        chart = remote_chart(RemoteChart(url, chart_name, text_at(spec, "targetRevision")))
    else:
        chart = local_chart(source.tree, source.folder)
    value_files = _value_files(source, context)
    # If both are set, `valuesObject` replaces `values`.
    uses_values_text = options.get("values") and not options.get("valuesObject")
    inline_key = "values" if uses_values_text else "valuesObject"
    inline = options.get(inline_key) or {}
    inline_text = inline.encode(errors="replace") if isinstance(inline, str) else as_json(inline)
    # A fix goes into the inline values, unless the Application has only files of values.
    fixes_go_inline = bool(inline) or not value_files
    destination_namespace = text_at(source.application.spec, "destination.namespace")
    return HelmBuild(
        name=source.name,
        source=source.place,
        chart=chart,
        release_name=text_at(options, "releaseName") or source.application.name.name,
        namespace=text_at(options, "namespace") or destination_namespace or context.tools.namespace,
        kube_version=context.tools.kube_version,
        values_files=[*value_files, File(inline_text)],
        options=[*_set_options(source), *capability_options(options)],
        checks_schema=not options.get("skipSchemaValidation"),
        values_field=(*source.field, "helm", inline_key) if fixes_go_inline else (),
    ).with_files()


def _set_options(source: _ApplicationSource) -> Iterator[str]:
    """Yield the `--set` or `--set-string` option of helm for each of `helm.parameters`."""
    for parameter in mappings_in_list(value_at(source.spec, "helm.parameters")):
        option = "--set-string" if parameter.get("forceString") else "--set"
        value = source.expand_variables(text_at(parameter, "value"))
        # Helm splits at commas, so each is escaped once, except in a list such as {a,b}.
        if not value.startswith("{"):
            value = value.replace("\\,", ",").replace(",", "\\,")
        yield f"{option}={text_at(parameter, 'name')}={value}"


def _value_files(source: _ApplicationSource, context: Context) -> list[File]:
    """Return the files of `helm.valueFiles` in order, each only once.

    A file that a glob matches and another entry names has the position of the entry that names it.
    """
    candidates: list[tuple[File, bool]] = []
    for entry in strings_in(value_at(source.spec, "helm.valueFiles")):
        is_glob = bool(_GLOB.search(entry))
        candidates += ((file, is_glob) for file in _files_of_entry(source, entry, context))
    named = {file for file, from_glob in candidates if not from_glob}
    files = (file for file, from_glob in candidates if not (from_glob and file in named))
    return list(dict.fromkeys(files))


def _files_of_entry(source: _ApplicationSource, path: str, context: Context) -> list[File]:
    """Return the files that one entry of `helm.valueFiles` stands for."""
    tree = source.tree
    folder = ROOT if path.startswith("/") else source.folder
    if "://" in path:
        raise OutOfReachError("values at a URL are not read")
    # In "$values/prod.yaml", "values" is the `ref` of another source of the Application.
    is_in_other_source = path.startswith("$") and not path.lstrip("${").startswith("ARGOCD_")
    if is_in_other_source:
        ref, _, path = path[1:].partition("/")
        other_spec = _source_with_ref(source.application, ref)
        tree = _repository_of_source(other_spec, parent_folder(source_path(path)), context)
        folder = ROOT
    elif source.spec.get("chart"):
        if path == "values.yaml":  # the chart's defaults, which Helm reads anyway
            return []
        raise OutOfReachError("files of values within a remote chart are not read")
    path = join_in_tree(folder, source.expand_variables(path).lstrip("/"))
    if UNKNOWN_VALUE in path:  # the placeholder for a variable that only the sync knows
        raise OutOfReachError(UNKNOWN_VARIABLE)
    files = list(filter(None, map(tree.file, _expand_glob(tree, path))))
    if not files and not value_at(source.spec, "helm.ignoreMissingValueFiles"):
        raise RenderError(f"its file of values {path} does not exist", lacks_path=True)
    if any(is_encrypted(file.content) for file in files):
        raise OutOfReachError(ENCRYPTED)
    return files


def _source_with_ref(item: Item, ref: str) -> Mapping[str, Any]:
    """Return the source of an Application that has this `ref`. Raises OutOfReachError."""
    for spec in mappings_in_list(item.spec.get("sources")):
        if spec.get("ref") == ref:
            return spec
    raise OutOfReachError(UNKNOWN_VARIABLE)


def _expand_glob(tree: Tree, pattern: str) -> list[str]:
    """Return the sorted paths that match a glob, or the path itself if it has no wildcard."""
    if not _GLOB.search(pattern):
        return [pattern]
    folder = parent_folder(_GLOB.split(pattern)[0] + "*")
    return sorted(path for path in tree.files_below(folder) if matches(path, pattern))


def _directory_build(source: _ApplicationSource) -> Build:
    """Return the build of a folder of plain manifests."""
    options = mapping_or_empty(source.spec.get("directory"))
    folder = source.folder
    recurses = bool(options.get("recurse"))
    include = text_at(options, "include") or "*"
    exclude = text_at(options, "exclude")
    files = {}
    gaps = []
    # The function tells `files_below` whether to enter a hidden folder.
    for path in source.tree.files_below(folder, lambda _: recurses):
        relative = relpath(path, folder)
        file = source.tree.file(path)
        is_too_deep = not recurses and "/" in relative
        if is_too_deep or matches(relative, exclude, any_depth=True):
            continue
        if not file or not matches(relative, include, any_depth=True):
            continue
        if path.endswith(".jsonnet"):
            gaps.append(BuildGap(file.repository_path, "Jsonnet is not rendered"))
        elif is_encrypted(file.content):
            gaps.append(BuildGap(file.repository_path, ENCRYPTED))
        elif path.endswith((".yaml", ".yml", ".json")) and _SKIP_MARKER not in file.content:
            files[path] = file
    return PlainFiles(name=source.name, source=source.place, files=files, omitted_parts=tuple(gaps))
