"""The paths that a helmfile or a declaration may refer to, for those that are not rendered.

A change of these paths is not checked, and a chart among them does not get its default values.
The paths are patterns: what is not known of one stands for anything.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice, product
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.path_patterns import matches
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.application_sets import ACTION, Expansion, Parameters
from kschedx.model.repository.builds import Item, mapping_or_empty, strings_in
from kschedx.model.repository.charts import chart_folders, local_chart
from kschedx.model.repository.context import BuildTools, Context
from kschedx.model.repository.flux_sources import OWN_NAME
from kschedx.model.repository.git import repository_name
from kschedx.model.repository.kustomize import files_of_kustomization
from kschedx.model.repository.problems import NotRenderedError
from kschedx.model.repository.tree import ROOT, File, Tree, content_of, parent_folder, within
from kschedx.model.snapshot.custom_resources import mappings_in_list, value_at
from kschedx.model.snapshot.files.unrendered import CHART, CHART_FILE, VARIABLE, tool_for

_ANYTHING: Final = "**"
_MAX_PATTERNS: Final = 1_000
_CHART_OF_RELEASE: Final = lazy_compile(r"""(?m)^[ -]*chart: *["']?([\w.*/-]+)""")
_PATH_OF_HELMFILE: Final = lazy_compile(r"""(?m)^[ -]+path: *["']?([\w.*/-]+)""")
_PATH_IN_TEMPLATE: Final = lazy_compile(r"(?m)^[ -]+(?:path|chart): (.*)")
_NAMED_FILE: Final = lazy_compile(r"(?<![\w.*/-])[\w.*/-]+\.(?:ya?ml|gotmpl|json)\b")
_ARGO_CD_VARIABLE: Final = lazy_compile(r"\$\{?ARGOCD_\w+\}?")


def references_of(item: Item, tree: Tree, tools: BuildTools) -> list[str]:
    """Return the folders and the files of values that a declaration may refer to."""
    spec = item.spec
    if item.name.kind == "ApplicationSet":
        return _normal(_of_set(spec, tree, tools))
    own = [] if item.name.kind == "Application" else folders_of(spec)
    if OWN_NAME not in (
        text_at(spec, "sourceRef.name"),
        text_at(spec, "chart.spec.sourceRef.name"),
    ):
        own = [path for path in own if path != ROOT]  # every other repository has that path too
    files = strings_in(value_at(spec, "chart.spec.valuesFiles")) if own else []
    return _normal((*own, *files, *_of_application(spec, tree, tools)))


def folders_of(spec: Mapping[str, Any]) -> list[str]:
    """Return the folders that a declaration other than a set names, in whichever repository."""
    sources = (spec, mapping_or_empty(spec.get("source")), *mappings_in_list(spec.get("sources")))
    paths = [text_at(source, "path") for source in sources]
    if value_at(spec, "chart.spec.sourceRef.kind") != "HelmRepository":
        paths.append(text_at(spec, "chart.spec.chart"))
    return _normal(paths)


def _of_application(spec: Mapping[str, Any], tree: Tree, tools: BuildTools) -> Iterator[str]:
    hydrated = mapping_or_empty(value_at(spec, "sourceHydrator.drySource"))
    for source in (
        mapping_or_empty(spec.get("source")),
        *mappings_in_list(spec.get("sources")),
        hydrated,
    ):
        url = text_at(source, "repoURL")
        path = text_at(source, "path")
        remotes = tools.remotes()
        # In a fork, the address is that of another repository.
        if not remotes or "{{" in url or repository_name(url) in remotes or _is_chart(tree, path):
            yield path
        for file in strings_in(value_at(source, "helm.valueFiles")):
            is_from_root = file.startswith(("$", "/")) and not _ARGO_CD_VARIABLE.match(file)
            yield file.partition("/")[2] if is_from_root else path and f"{path}/{file}"


def _is_chart(tree: Tree, path: str) -> bool:
    with suppress(NotRenderedError):
        return bool(path.strip("./")) and tree.file(within(path, CHART_FILE)) is not None
    return False


def _of_set(spec: Mapping[str, Any], tree: Tree, tools: BuildTools) -> Iterator[str]:
    """Yield the paths of the template, with each value that any generator has for a parameter."""
    expansion = Expansion(spec, Context(tree, tools, lambda _: None, lambda _: None))
    known = list(_possible_parameters(mappings_in_list(spec.get("generators")), expansion))
    for path in _of_application(mapping_or_empty(value_at(spec, "template.spec")), tree, tools):
        choices = [[part] for part in ACTION.split(path)]
        for index in range(1, len(choices), 2):
            values = (expansion.value_of(choices[index][0], each) for each in known)
            choices[index] = sorted({value for value in values if value is not None}) or [_ANYTHING]
        yield from map("".join, islice(product(*choices), _MAX_PATTERNS))


def _possible_parameters(
    generators: Iterable[Mapping[str, Any]], expansion: Expansion
) -> Iterator[Parameters]:
    for kind, settings in (pair for generator in generators for pair in generator.items()):
        if inner := mappings_in_list(mapping_or_empty(settings).get("generators")):
            yield from _possible_parameters(inner, expansion)
        elif kind in ("list", "git"):
            with suppress(NotRenderedError):
                yield from expansion.parameters({kind: settings})
        else:
            yield expansion.named(
                {"values": mapping_or_empty(mapping_or_empty(settings).get("values"))}
            )


def references_of_template(content: bytes) -> list[str]:
    """Return the paths that a template of declarations has as plain text."""
    lines = _PATH_IN_TEMPLATE.findall(content.decode(errors="replace"))
    return _normal(word for line in lines for word in re.findall(r"[\w./-]*\w", line))


def references_of_helmfile(tree: Tree, path: str) -> list[str]:
    """Return the charts and files that a helmfile names. It is a template, so it is not parsed."""
    files, charts = [path], list[str]()
    for each in files:
        with suppress(NotRenderedError):
            file = tree.file(each)
            folder = parent_folder(each)
            text = ACTION.sub("*", file.content.decode(errors="replace")) if file else ""
            # The files of `bases` name paths from the helmfile's own folder.
            for start in dict.fromkeys((folder, parent_folder(path))):
                charts += (f"{start}/{name}" for name in _CHART_OF_RELEASE.findall(text))
            names = *_NAMED_FILE.findall(text), *_PATH_OF_HELMFILE.findall(text)
            named = _normal(f"{folder}/{name}" for name in names)
            found = (match for name in named for match in tree.matching(name))
            files += (match for match in found if match not in files and not files[_MAX_PATTERNS:])
    return _normal((*files, *charts, *_charts_meant_by(_normal(charts), tree)))


def _charts_meant_by(patterns: Sequence[str], tree: Tree) -> Iterator[str]:
    """Yield the charts of the repository that releases may use, with their dependencies.

    A release may name a chart by the registry that it is published to, so its name counts too.
    """
    folders = chart_folders(tree)
    names = [
        each.rpartition("/")[2] for each in patterns if not any(matches(f, each) for f in folders)
    ]
    for folder in folders:
        if refers_to(patterns, folder) or refers_to(names, folder.rpartition("/")[2]):
            with suppress(NotRenderedError):
                files = local_chart(tree, folder).deployed_files
                yield from sorted(parent_folder(each) for each in files if tool_for(each) == CHART)


def _normal(paths: Iterable[str]) -> list[str]:
    patterns = []
    for path in filter(None, paths):
        for unknown in (ACTION, VARIABLE, _ARGO_CD_VARIABLE):
            path = unknown.sub(_ANYTHING, path)
        with suppress(NotRenderedError):
            patterns.append(within(ROOT, re.sub(r"\*+", "*", path).lstrip("/")))
    return list(dict.fromkeys(patterns))


def refers_to(patterns: Iterable[str], folder: str) -> bool:
    """Return whether one of these references may be a folder."""
    return any(matches(folder, pattern, any_depth=True) for pattern in patterns)


def watched_files(item: Item, tree: Tree, tools: BuildTools) -> dict[str, File]:
    """Return the files whose change touches a declaration that is not rendered."""
    changes = tools.unread_changes() if item.name.kind == "ApplicationSet" else None
    if changes is None:
        return referred_files(references_of(item, tree, tools), tree, tools)
    # A set may refer to most of the repository, and the rest of that is checked by itself.
    patterns = references_of(item, tree, tools) if changes else []
    patterns += [f"{pattern}/*" for pattern in patterns]
    return {path: File(content_of(tree, path)) for path in changes if refers_to(patterns, path)}


def referred_files(patterns: Iterable[str], tree: Tree, tools: BuildTools) -> dict[str, File]:
    """Return the files that these references stand for, with those that they include."""
    files: dict[str, File] = {}
    for pattern in patterns:
        with suppress(NotRenderedError):
            start = pattern.partition("*")[0].rpartition("/")[0] or ROOT
            inner = (p for p in tree.below(start) if refers_to((pattern, f"{pattern}/*"), p))
            for path in inner if "*" in pattern else [pattern]:
                files |= {file.origin: file for file in _files_at(tree, path, tools)}
    return files


def _files_at(tree: Tree, path: str, tools: BuildTools) -> list[File]:
    """Return a file, or all that a folder deploys. Raises NotRenderedError."""
    if file := tree.file(path):
        return [file]
    if tree.file(within(path, CHART_FILE)):
        return list(local_chart(tree, path).files.values())
    included = files_of_kustomization(tree, path, tools.server)
    return included or list(filter(None, map(tree.file, tree.below(path))))
