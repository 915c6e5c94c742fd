"""Finds the files that have changed since --base-ref, but that no check has covered.

`kschedx check` must not pass a change that it has not seen, such as an edit of a Jsonnet file, or
of a file of values that nothing refers to. This module takes the changed files that may be
deployed, and removes those that a *build* (a run of kustomize or Helm, or a set of plain manifests)
accounts for. The rest are reported as not checked.

A build's `input_paths` are the files of the repository that it reads, and `deployed_paths` are
those of them that it is known to deploy. A *root* is a kustomization, chart or folder that nothing
else includes. It is rendered as it is now (`new`), and as it was at --base-ref (`old`).
"""

import shlex
from collections.abc import Iterable, Iterator, Sequence
from posixpath import relpath
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import printable
from kschedx.input.files.manifest_builder import SkippedInput
from kschedx.input.files.manifests import is_manifest
from kschedx.input.files.sources import Document, has_manifest_suffix, to_utf_8
from kschedx.input.files.unrendered import CHART_FILE, declares_builds, hidden_folder_in
from kschedx.input.repository.builds import Build, Name, PlainFiles, UnrenderableBuild
from kschedx.input.repository.charts import VALUES_FILE
from kschedx.input.repository.clusters import shown_name
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.problems import ExcludedError, OutOfReachError
from kschedx.input.repository.pruning import is_removed
from kschedx.input.repository.rendering import BuildOutput, Renderer, Rendering
from kschedx.input.repository.repository import RenderedRoot, Repository
from kschedx.input.repository.switched_off import switched_off_templates
from kschedx.input.repository.tree import (
    ROOT,
    Tree,
    content_of,
    is_below,
    join_in_tree,
    parent_folder,
)
from kschedx.model.ecosystem.repository_tools import (
    CHART_TEST_FOLDERS,
    SETTINGS_GROUPS,
    UNDEPLOYED_FILES,
)
from kschedx.model.snapshot.snapshot import Source

_SOURCE_SUFFIXES: Final = (
    ".cue",
    ".gotmpl",
    ".j2",
    ".jsonnet",
    ".libsonnet",
    ".tf",
    ".tfvars",
    ".tmpl",
    ".tpl",
)
"""The suffixes of the files from which other tools may generate manifests."""
_OTHER_TOOL_FILES: Final = lazy_compile(rf"(.*/)?({'|'.join(UNDEPLOYED_FILES)})")
_API_GROUP: Final = lazy_compile(rb"""(?m)^apiVersion: *["']?([\w.-]+)""")
_STANDARD_CHART_FILES: Final = (VALUES_FILE, "values.schema.json", "requirements.yaml")
"""The files beside Chart.yaml that Helm always reads."""
_READS_FILE: Final = lazy_compile(rb'\.Files\b(?:\.\w+\s+(?:\(printf?\s+)?"([^"%*?{[]*))?')
"""Matches a use of .Files in a template. The group is the fixed prefix of the path, if any."""
_CHART_DOCUMENTATION: Final = lazy_compile(r"(\.md|\.lock|LICENSE|OWNERS|Makefile)$")
"""Matches the files that document or maintain a chart, and that templates are unlikely to read."""
_REMEDY_IF_UNREAD: Final = (
    "list it in a kustomization, give it with --values, or --exclude it if it is not deployed"
)
_MAX_TRIALS: Final = 100
"""How many changed files of a chart are tested one by one. The others are not checked."""


def _removed_releases(
    repository: Repository, roots: Sequence[RenderedRoot]
) -> Iterator[SkippedInput]:
    """Yield each HelmRelease that the change removes, and whose chart could not be read."""
    found = {}
    for root in roots:
        for name, output in root.old.outputs.items() if root.old else ():
            is_unread = name.kind == "HelmRelease" and isinstance(output.error, OutOfReachError)
            if root.old and is_unread and is_removed(root.old, root.new, name):
                source = root.old.builds[name].source
                found[name] = repository.with_shown_path(source)
    why = "it is removed, and what its chart has deployed is not known"
    for name, source in found.items():
        yield SkippedInput(*name, source, why, "make sure that its objects may go")


def unaccounted_files(
    repository: Repository, roots: Sequence[RenderedRoot], renderer: Renderer
) -> Iterator[SkippedInput]:
    """Yield each changed file that may be deployed, but that no build checks or reports."""
    if repository.base is None:
        return
    yield from _removed_releases(repository, roots)
    renderings = [version for root in roots for version in (root.new, root.old) if version]
    # A build that failed may declare further builds, and those may deploy any file, even one
    # outside the folders that the user has named.
    failed_parent = next((name for root in roots for name in _failed_parents(root.new)), None)
    chart_data = _data_files_of_rendered_charts(renderings)

    def is_relevant(path: str) -> bool:
        has_suffix = has_manifest_suffix(path) or path.lower().endswith(_SOURCE_SUFFIXES)
        may_be_deployed = has_suffix or path in chart_data
        if not may_be_deployed or _OTHER_TOOL_FILES.fullmatch(path):
            return False
        is_named = any(is_below(path, folder) for folder in repository.named_paths)
        return (is_named or failed_parent is not None) and not repository.is_excluded(path)

    changed, untested = _uncovered(repository.base.changed_files(is_relevant), renderings, renderer)
    why = "it has changed, but no part that was rendered reads it"
    if failed_parent is not None:
        why += f", and {shown_name(repository, failed_parent)} was not rendered"
    already_reported = {document.name for document in repository.other_documents}
    for path in sorted(changed):
        shown_path = repository.display_path(path)
        if shown_path not in already_reported and not _is_for_tests(repository.tree, path):
            reason, remedy = _why_hidden(repository, path) or (why, _REMEDY_IF_UNREAD)
            if path.rpartition("/")[2] not in repository.tree.entry_names(parent_folder(path)):
                reason = "it was deleted, and what it has deployed is not known"
                remedy = "make sure that its objects may go, or --exclude it if it was not deployed"
            elif path in untested:
                reason = f"its chart may not read it, and only {_MAX_TRIALS} such files are tested"
                remedy = "check a smaller change"
            yield SkippedInput("file", "", shown_path, Source(shown_path, 1, 1), reason, remedy)


def _uncovered(
    paths: Iterable[str], renderings: Sequence[Rendering], renderer: Renderer
) -> tuple[set[str], set[str]]:
    """Return the `paths` that no build is known to cover, and those of them beyond the trials."""
    uncovered = set(paths)
    untested: set[str] = set()
    for rendering in renderings:
        for name, build in rendering.builds.items():
            output = rendering.outputs.get(name, BuildOutput())
            uncovered -= _files_covered_by(build, output, uncovered)
            if isinstance(build, HelmBuild) and not uncovered.isdisjoint(build.input_paths):
                data = sorted(uncovered.intersection(build.input_paths, _chart_data_files(build)))
                uncovered -= _files_read_by(build, output, data[:_MAX_TRIALS], renderer)
                untested.update(data[_MAX_TRIALS:])
    return uncovered, untested


def named_files_outside_builds(
    repository: Repository, roots: Sequence[RenderedRoot]
) -> list[Document]:
    """Return the files that the user has named, and that no program or deploy tool gets.

    With a base, the unchanged ones are left out.
    """
    files = {
        path: file
        for path, file in repository.named_documents.items()
        if repository.base is None or repository.has_changed(path)
    }
    for build in (build for root in roots for build in root.new.builds.values()):
        if isinstance(build, PlainFiles) and build.is_as_written:
            continue
        for path in files.keys() & build.input_paths:
            # Helm gets every file in the folder of a chart, but deploys only the templates.
            if path in build.deployed_paths or not is_manifest(files[path].content):
                del files[path]
    return list(files.values())


def unrendered_templates(
    repository: Repository, roots: Sequence[RenderedRoot], renderer: Renderer
) -> Iterator[SkippedInput]:
    """Yield each changed template of a chart whose change the given values may switch off."""
    if repository.base is None:
        return
    for template in switched_off_templates(
        repository.base, roots, renderer, repository.is_excluded
    ):
        shown_path = repository.display_path(template.path)
        source = Source(shown_path, template.line, 1)
        yield SkippedInput("file", "", shown_path, source, template.why, template.remedy)


def _is_for_tests(tree: Tree, path: str) -> bool:
    """Return whether a file belongs to the tests of a chart, or configures a tool such as kuttl."""
    groups = {group.decode() for group in _API_GROUP.findall(content_of(tree, path))}
    if groups and groups <= SETTINGS_GROUPS:
        return True
    while path != ROOT:
        folder = parent_folder(path)
        is_test_folder = path.rpartition("/")[2] in CHART_TEST_FOLDERS
        if is_test_folder and CHART_FILE in tree.entry_names(folder):
            return True
        path = folder
    return False


def _data_files_of_rendered_charts(renderings: Sequence[Rendering]) -> set[str]:
    """Return the files that the charts which have been rendered may read through .Files."""
    paths: set[str] = set()
    for rendering in renderings:
        for name, build in rendering.builds.items():
            if name in rendering.outputs and isinstance(build, HelmBuild):
                paths |= _chart_data_files(build)
    return paths


def _why_hidden(repository: Repository, path: str) -> tuple[str, str] | None:
    """Return the reason and the remedy if a manifest was skipped for its hidden folder."""
    named_parents = [named for named in repository.named_paths if is_below(path, named)]
    if not named_parents or not is_manifest(content_of(repository.tree, path)):
        return None
    nearest = max(named_parents, key=len)
    hidden = hidden_folder_in(parent_folder(relpath(path, nearest)))
    if not hidden:
        return None
    folder = repository.display_path(join_in_tree(nearest, hidden))
    why = f"it has changed, but the hidden folder {folder} is read only if you name it"
    return printable(why), printable(f"add {shlex.quote(folder)} to the command")


def _failed_parents(rendering: Rendering) -> Iterator[Name]:
    """Yield the builds that have failed, and whose files declare further builds."""
    for name, build in rendering.builds.items():
        error = rendering.outputs.get(name, BuildOutput()).error
        if isinstance(build, UnrenderableBuild):
            error = build.error
        # A build that the user has excluded has not failed.
        if error is None or isinstance(error, ExcludedError):
            continue
        if any(declares_builds(file.content) for file in build.files.values()):
            yield name


def _files_covered_by(build: Build, output: BuildOutput, changed: set[str]) -> set[str]:
    """Return the changed files that a build covers: it deploys them, or is reported as failed."""
    if isinstance(build, UnrenderableBuild):
        return changed.intersection(build.files)
    changed_inputs = changed.intersection(build.input_paths)
    if not changed_inputs or output.error:
        return changed_inputs
    # No deploy tool changes these files, so `check` reads each manifest among them directly.
    if isinstance(build, PlainFiles) and build.is_as_written:
        return {
            file.repository_path
            for path, file in build.files.items()
            if is_manifest(to_utf_8(file.content, path))
        }
    return {
        path
        for path in changed_inputs
        if path in build.deployed_paths or _is_standard_chart_file(build, path)
    }


def _files_read_by(
    build: HelmBuild, output: BuildOutput, paths: Sequence[str], renderer: Renderer
) -> set[str]:
    """Return those of a chart's data files without which it has another output.

    Whether a template reads a file through .Files can depend on the values, so only a trial tells.
    """
    trials = renderer.outputs([_without_files(build, [path]) for path in paths])
    return {path for path, trial in zip(paths, trials, strict=True) if trial != output}


def _is_standard_chart_file(build: Build, path: str) -> bool:
    is_beside_chart = join_in_tree(parent_folder(path), CHART_FILE) in build.input_paths
    return is_beside_chart and path.rpartition("/")[2] in _STANDARD_CHART_FILES


def _chart_data_files(build: HelmBuild) -> set[str]:
    """Return the paths in the repository that a chart's templates may read through .Files."""
    files = build.chart.files
    prefixes: list[str] = []
    for path, file in files.items():
        if "templates/" in path:
            chart_folder = path.partition("templates/")[0]  # not empty in a subchart
            for prefix in _READS_FILE.findall(file.content):
                prefixes.append(chart_folder + prefix.decode(errors="replace"))
    any_prefix = tuple(prefixes)
    return {
        file.repository_path
        for path, file in files.items()
        if file.repository_path
        and path.startswith(any_prefix)
        and not _CHART_DOCUMENTATION.search(path)
    }


def _without_files(build: HelmBuild, origins: Sequence[str]) -> HelmBuild:
    """Return the build with the files at these paths of the repository removed from its chart."""
    files = {
        path: file
        for path, file in build.chart.files.items()
        if file.repository_path not in origins
    }
    return replace(build, chart=replace(build.chart, files=files)).with_files()
