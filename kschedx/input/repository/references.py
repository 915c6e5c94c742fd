"""Estimates which paths of a repository a helmfile or a GitOps object would read.

kschedx cannot render everything: it never runs helmfile, for example. It still needs these paths,
to report a change of them as not checked, and to avoid judging a chart by its default values when
something else supplies the real ones.

A *declaration* is an object of Flux or Argo CD that deploys files: a Kustomization, HelmRelease,
Application or ApplicationSet. A *reference* is a pattern of paths in which `*` stands for what is
unknown, so `apps/{{ .name }}` becomes `apps/*`. A `Tree` is one version of the repository's files.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import product
from math import prod
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import mapping_or_empty, mappings_in_list, text_at, value_at
from kschedx.base.path_patterns import matches
from kschedx.input.files.unrendered import CHART, CHART_FILE, VARIABLE, tool_for
from kschedx.input.repository.application_sets import Expansion
from kschedx.input.repository.builds import Item, strings_in
from kschedx.input.repository.charts import chart_folders, local_chart
from kschedx.input.repository.context import BuildTools, Context
from kschedx.input.repository.flux_sources import FLUX_SYSTEM_SOURCE, referenced_name
from kschedx.input.repository.git import repository_name
from kschedx.input.repository.go_syntax import Action, split_actions
from kschedx.input.repository.go_templates import Parameters
from kschedx.input.repository.kustomize_collector import files_of_kustomization
from kschedx.input.repository.problems import NotRenderedError
from kschedx.input.repository.tree import ROOT, File, Tree, content_of, join_in_tree, parent_folder

_ANYTHING: Final = "**"
_MAX_PATTERNS: Final = 1_000
"""The most patterns for one path of an ApplicationSet, and the most files for one helmfile."""
_CHART_OF_RELEASE: Final = lazy_compile(r"""(?m)^[ -]*chart: *["']?([\w.*/-]+)""")
_PATH_OF_HELMFILE: Final = lazy_compile(r"""(?m)^[ -]+path: *["']?([\w.*/-]+)""")
_PATH_IN_TEMPLATE: Final = lazy_compile(r"(?m)^[ -]+(?:path|chart): (.*)")
_NAMED_FILE: Final = lazy_compile(r"(?<![\w.*/-])[\w.*/-]+\.(?:ya?ml|gotmpl|json)\b")
_ARGO_CD_VARIABLE: Final = lazy_compile(r"\$\{?ARGOCD_\w+\}?")


def references_of(item: Item, tree: Tree, tools: BuildTools) -> list[str]:
    """Return patterns of the folders and values files that the declaration `item` may read."""
    spec = item.spec
    if item.name.kind == "ApplicationSet":
        return _to_patterns(_paths_of_application_set(spec, tree, tools))
    # An Application's paths are added in the last line. A Flux object has none of those fields.
    flux_folders = [] if item.name.kind == "Application" else declared_folders(spec)
    source_ref = mapping_or_empty(spec.get("sourceRef") or value_at(spec, "chart.spec.sourceRef"))
    source = referenced_name(item, source_ref)
    if source.name != FLUX_SYSTEM_SOURCE and not tools.local_sources.has(source):
        # The source may be another repository, and the path "." exists in every repository.
        flux_folders = [path for path in flux_folders if path != ROOT]
    values_files = strings_in(value_at(spec, "chart.spec.valuesFiles")) if flux_folders else []
    return _to_patterns((*flux_folders, *values_files, *_paths_of_application(spec, tree, tools)))


def declared_folders(spec: Mapping[str, Any]) -> list[str]:
    """Return the folders that the spec of a Kustomization, HelmRelease or Application names.

    They may be folders of another repository.
    """
    sources = (spec, mapping_or_empty(spec.get("source")), *mappings_in_list(spec.get("sources")))
    paths = [text_at(source, "path") for source in sources]
    # With a HelmRepository, `chart` is the name of a chart. With other sources, it is a path.
    if value_at(spec, "chart.spec.sourceRef.kind") != "HelmRepository":
        paths.append(text_at(spec, "chart.spec.chart"))
    return _to_patterns(paths)


def _paths_of_application(spec: Mapping[str, Any], tree: Tree, tools: BuildTools) -> Iterator[str]:
    """Yield the folders and values files that an Argo CD Application may read in `tree`."""
    dry_source = mapping_or_empty(value_at(spec, "sourceHydrator.drySource"))
    for source in (
        mapping_or_empty(spec.get("source")),
        *mappings_in_list(spec.get("sources")),
        dry_source,
    ):
        url = text_at(source, "repoURL")
        path = text_at(source, "path")
        remotes = tools.remotes()
        may_be_this_repository = not remotes or "{{" in url or repository_name(url) in remotes
        # In a fork, the URL is that of the original repository, but the chart is here too.
        if may_be_this_repository or _is_chart(tree, path):
            yield path
        for file in strings_in(value_at(source, "helm.valueFiles")):
            # Both "$values/prod.yaml" and "/prod.yaml" start at the root of a repository.
            is_from_root = file.startswith(("$", "/")) and not _ARGO_CD_VARIABLE.match(file)
            if is_from_root:
                yield file.partition("/")[2]
            else:  # without a `path`, the file is in a remote chart; empty paths are dropped later
                yield f"{path}/{file}" if path else ""


def _is_chart(tree: Tree, path: str) -> bool:
    """Return whether `path` is a chart's folder in `tree`, other than the root."""
    with suppress(NotRenderedError):
        return bool(path.strip("./")) and tree.file(join_in_tree(path, CHART_FILE)) is not None
    return False


def _paths_of_application_set(
    spec: Mapping[str, Any], tree: Tree, tools: BuildTools
) -> Iterator[str]:
    """Yield the paths in an ApplicationSet's template, with their placeholders filled in.

    Each placeholder takes every value that any generator has for it, or else a wildcard.
    """
    context = Context(tree, tools, find_rendered_object=lambda _: None, add_note=lambda _: None)
    expansion = Expansion(spec, context)
    parameter_sets = list(_possible_parameters(mappings_in_list(spec.get("generators")), expansion))
    template_spec = mapping_or_empty(value_at(spec, "template.spec"))
    for path in _paths_of_application(template_spec, tree, tools):
        choices = [
            [part] if isinstance(part, str) else _possible_values(part, expansion, parameter_sets)
            for part in split_actions(path)
        ]
        if prod(map(len, choices)) > _MAX_PATTERNS:
            yield path  # each placeholder becomes a wildcard, so that no path is missed
        else:
            yield from map("".join, product(*choices))


def _possible_values(
    action: Action, expansion: Expansion, parameter_sets: Sequence[Parameters]
) -> list[str]:
    """Return the values that the parameters give a placeholder, or else a wildcard."""
    with suppress(NotRenderedError):
        values = {expansion.value_of(action, parameters) for parameters in parameter_sets}
        if known := sorted(value for value in values if value is not None):
            return known
    return [_ANYTHING]


def _with_wildcards(template: str) -> str:
    """Return a text with `*` in place of each action."""
    return "".join(part if isinstance(part, str) else "*" for part in split_actions(template))


def _possible_parameters(
    generators: Iterable[Mapping[str, Any]], expansion: Expansion
) -> Iterator[Parameters]:
    """Yield the sets of parameters that an ApplicationSet's generators are known to give."""
    for generator in generators:
        for kind, settings in generator.items():
            nested_generators = mappings_in_list(mapping_or_empty(settings).get("generators"))
            if nested_generators:  # as in a matrix or a merge
                yield from _possible_parameters(nested_generators, expansion)
            elif kind in ("list", "git"):
                with suppress(NotRenderedError):
                    yield from expansion.parameters({kind: settings})
            else:
                # The other generators ask a cluster or a service. Only their `values` are known.
                values = mapping_or_empty(mapping_or_empty(settings).get("values"))
                yield expansion.as_parameters({"values": values})


def references_of_template(content: bytes) -> list[str]:
    """Return the words after `path:` and `chart:` in a file that cannot be parsed as YAML.

    Such a file is usually a template from which declarations are generated.
    """
    lines = _PATH_IN_TEMPLATE.findall(content.decode(errors="replace"))
    return _to_patterns(word for line in lines for word in re.findall(r"[\w./-]*\w", line))


def references_of_helmfile(tree: Tree, path: str) -> list[str]:
    """Return patterns of the charts and files that the helmfile at `path` names, at any depth.

    A helmfile is a Go template, so its text is searched and not parsed.
    """
    files = [path]
    charts: list[str] = []
    for current in files:  # the list grows while it is read
        with suppress(NotRenderedError):
            file = tree.file(current)
            folder = parent_folder(current)
            text = _with_wildcards(file.content.decode(errors="replace")) if file else ""
            # A file that is included through `bases` names paths from the helmfile's own folder.
            for start in dict.fromkeys((folder, parent_folder(path))):
                charts += (f"{start}/{name}" for name in _CHART_OF_RELEASE.findall(text))
            names = *_NAMED_FILE.findall(text), *_PATH_OF_HELMFILE.findall(text)
            for pattern in _to_patterns(f"{folder}/{name}" for name in names):
                for match in tree.matching(pattern):
                    if match not in files and len(files) <= _MAX_PATTERNS:
                        files.append(match)
    return _to_patterns((*files, *charts, *_charts_meant_by(_to_patterns(charts), tree)))


def _charts_meant_by(patterns: Sequence[str], tree: Tree) -> Iterator[str]:
    """Yield the folders of the charts that `patterns` may mean, and of their dependencies.

    A release may name a chart by the registry that it is published to. So if a pattern matches no
    chart's folder, its last segment is compared with the names of the folders.
    """
    folders = chart_folders(tree)
    chart_names = []
    for pattern in patterns:
        if not any(matches(folder, pattern) for folder in folders):
            chart_names.append(pattern.rpartition("/")[2])
    for folder in folders:
        if refers_to(patterns, folder) or refers_to(chart_names, folder.rpartition("/")[2]):
            with suppress(NotRenderedError):
                files = local_chart(tree, folder).deployed_files
                yield from sorted(parent_folder(file) for file in files if tool_for(file) == CHART)


def _to_patterns(paths: Iterable[str]) -> list[str]:
    """Return `paths` as normalized patterns, with `*` for each placeholder or variable.

    Duplicates, empty paths and paths that leave the repository are dropped.
    """
    patterns = []
    for path in map(_with_wildcards, filter(None, paths)):
        for placeholder in (VARIABLE, _ARGO_CD_VARIABLE):
            path = placeholder.sub(_ANYTHING, path)
        with suppress(NotRenderedError):
            patterns.append(join_in_tree(ROOT, re.sub(r"\*+", "*", path).lstrip("/")))
    return list(dict.fromkeys(patterns))


def refers_to(patterns: Iterable[str], folder: str) -> bool:
    """Return whether one of `patterns` matches the path `folder`. A `*` also matches slashes."""
    return any(matches(folder, pattern, any_depth=True) for pattern in patterns)


def watched_files(item: Item, tree: Tree, tools: BuildTools) -> dict[str, File]:
    """Return the files whose change affects `item`, a declaration that is not rendered."""
    # `unread_changes` gives the changed files that no kustomization reads. It gives None
    # if they are unknown: there is no base, or only a part of the repository is checked.
    unread_changes = (
        tools.find_unread_changed_files() if item.name.kind == "ApplicationSet" else None
    )
    if unread_changes is None:
        return referred_files(references_of(item, tree, tools), tree, tools)
    # The patterns of an ApplicationSet may match most of the repository. So it watches only the
    # changed files that no other build reads. The others are checked with those builds.
    patterns = references_of(item, tree, tools) if unread_changes else []
    patterns += [f"{pattern}/*" for pattern in patterns]
    return {
        path: File(content_of(tree, path)) for path in unread_changes if refers_to(patterns, path)
    }


def referred_files(patterns: Iterable[str], tree: Tree, tools: BuildTools) -> dict[str, File]:
    """Return by path the files that `patterns` match, with the files that those include."""
    files: dict[str, File] = {}
    for pattern in patterns:
        with suppress(NotRenderedError):
            for path in _expand_pattern(pattern, tree):
                files |= {file.repository_path: file for file in _files_at(tree, path, tools)}
    return files


def _expand_pattern(pattern: str, tree: Tree) -> Iterator[str]:
    """Yield the files at or below a pattern with a wildcard; else yield the pattern itself."""
    if "*" not in pattern:
        yield pattern
        return
    before_wildcard = pattern.partition("*")[0]
    start_folder = before_wildcard.rpartition("/")[0] or ROOT
    for path in tree.files_below(start_folder):
        if refers_to((pattern, f"{pattern}/*"), path):
            yield path


def _files_at(tree: Tree, path: str, tools: BuildTools) -> list[File]:
    """Return the file at `path`, or the files of the chart, kustomization or plain folder there.

    Raises NotRenderedError if they cannot be read.
    """
    if file := tree.file(path):
        return [file]
    if tree.file(join_in_tree(path, CHART_FILE)):
        return list(local_chart(tree, path).files.values())
    included = files_of_kustomization(tree, path, tools.kube_version)
    return included or list(filter(None, map(tree.file, tree.files_below(path))))
