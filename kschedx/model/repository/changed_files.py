"""Finds the files that a change since --base-ref touches, and that no rendered part reads."""

from collections.abc import Iterator, Sequence
from posixpath import relpath
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import printable
from kschedx.model.repository.builds import Build, Name, PlainFiles, Unreachable
from kschedx.model.repository.charts import VALUES_FILE
from kschedx.model.repository.clusters import shown_name
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.problems import ExcludedError
from kschedx.model.repository.rendering import Output, Renderer, Rendering
from kschedx.model.repository.repository import Rendered, Repository
from kschedx.model.repository.tree import content_of, is_below, parent_folder, within
from kschedx.model.snapshot.files.manifests import Unread, is_manifest
from kschedx.model.snapshot.files.sources import MANIFEST_SUFFIXES
from kschedx.model.snapshot.files.unrendered import CHART_FILE, declares_builds, hidden_folder_in
from kschedx.model.snapshot.snapshot import Source

_MAY_BE_DEPLOYED: Final = (
    *MANIFEST_SUFFIXES,
    *(".cue", ".gotmpl", ".j2", ".jsonnet", ".libsonnet", ".tf", ".tfvars", ".tmpl", ".tpl"),
)
_OF_OTHER_TOOLS: Final = lazy_compile(
    r"(.*/)?(\.[^/]*|\.(github|gitlab|circleci|devcontainer|taskfiles|vscode)/.*"
    r"|(azure-pipelines|docker-compose|mkdocs|package|package-lock|renovate"
    r"|Taskfile|tsconfig)\.\w+)"
)
_OF_EVERY_CHART: Final = (VALUES_FILE, "values.schema.json", "requirements.yaml")
_READS_FILE: Final = lazy_compile(rb'\.Files\b(?:\.\w+\s+(?:\(printf?\s+)?"([^"%*?{[]*))?')
"""Pattern of a use of .Files, with the fixed start of the path if it has one."""
_ABOUT_CHART: Final = lazy_compile(r"(\.md|\.lock|LICENSE|OWNERS|Makefile)$")
_MAX_TRIALS: Final = 20
"""A chart is rendered without each changed file. More files than these are left out together."""


def unaccounted_files(
    repository: Repository, roots: Sequence[Rendered], renderer: Renderer
) -> Iterator[Unread]:
    """Yield each changed file that may be deployed, but for which no part has an answer."""
    if repository.base is None:
        return
    renderings = [version for each in roots for version in (each.new, each.old) if version]
    # A part that is not rendered may deploy any file, also one that the user has not named.
    hiding = next((name for each in roots for name in _hiding_builds(each.new)), None)
    ran = (build for each in renderings for n, build in each.builds.items() if n in each.outputs)
    readable = {path for b in ran if isinstance(b, HelmBuild) for path in _readable_files(b)}

    def is_wanted(path: str) -> bool:
        may_be_deployed = path.endswith(_MAY_BE_DEPLOYED) or path in readable
        if not may_be_deployed or _OF_OTHER_TOOLS.fullmatch(path):
            return False
        is_named = any(is_below(path, folder) for folder in repository.named)
        return (is_named or hiding is not None) and not repository.is_excluded(path)

    changed = set(repository.base.changed_files(is_wanted))
    for rendering in renderings:
        for name, build in rendering.builds.items():
            changed -= _accounted_for(
                build, rendering.outputs.get(name, Output()), changed, renderer
            )
    why = "it has changed, but no part that was rendered reads it"
    if hiding is not None:
        why += f", and {shown_name(repository, hiding)} was not rendered"
    reported = {document.name for document in repository.others}
    for path in sorted(changed):
        shown = repository.shown(path)
        if shown not in reported:
            reason = _why_hidden(repository, path) or why
            yield Unread("file", "", shown, Source(shown, 1, 1), reason)


def _why_hidden(repository: Repository, path: str) -> str:
    """Return how to have a changed file checked, if a hidden folder keeps it from being read."""
    around = [named for named in repository.named if is_below(path, named)]
    if not around or not is_manifest(content_of(repository.tree, path)):
        return ""
    nearest = max(around, key=len)
    hidden = hidden_folder_in(parent_folder(relpath(path, nearest)))
    if not hidden:
        return ""
    folder = repository.shown(within(nearest, hidden))
    return printable(f"it has changed, but the hidden folder {folder} is read only if you name it")


def _hiding_builds(rendering: Rendering) -> Iterator[Name]:
    """Yield the builds that gave no objects, and whose files declare further builds."""
    for name, build in rendering.builds.items():
        error = rendering.outputs.get(name, Output()).error
        if isinstance(build, Unreachable):
            error = build.error
        if error is None or isinstance(error, ExcludedError):
            continue
        if any(declares_builds(file.content) for file in build.files.values()):
            yield name


def _accounted_for(build: Build, output: Output, changed: set[str], renderer: Renderer) -> set[str]:
    """Return the changed files that a build deploys, or for which it is reported as not checked."""
    if isinstance(build, Unreachable):
        return changed.intersection(build.files)
    own = changed.intersection(build.origins)
    if not own or output.error:
        return own
    if isinstance(build, PlainFiles) and build.is_as_written:
        return {file.origin for file in build.files.values() if is_manifest(file.content)}
    read = {path for path in own if path in build.used or _is_of_every_chart(build, path)}
    if isinstance(build, HelmBuild):
        others = sorted((own - read).intersection(_readable_files(build)))
        groups = [others] if len(others) > _MAX_TRIALS else [[path] for path in others]
        trials = renderer.outputs([_without(build, group) for group in groups])
        for group, trial in zip(groups, trials, strict=True):
            if trial != output:
                read.update(group)
    return read


def _is_of_every_chart(build: Build, path: str) -> bool:
    is_beside_chart = within(parent_folder(path), CHART_FILE) in build.origins
    return is_beside_chart and path.rpartition("/")[2] in _OF_EVERY_CHART


def _readable_files(build: HelmBuild) -> set[str]:
    """Return the files that a chart's templates may read through .Files, with some values."""
    files = build.chart.files
    starts = tuple(
        path.partition("templates/")[0] + start.decode(errors="replace")
        for path, file in files.items()
        if "templates/" in path
        for start in _READS_FILE.findall(file.content)
    )
    paths = (path for path in files if path.startswith(starts) and not _ABOUT_CHART.search(path))
    return {files[path].origin for path in paths} - {""}


def _without(build: HelmBuild, origins: Sequence[str]) -> HelmBuild:
    files = {path: file for path, file in build.chart.files.items() if file.origin not in origins}
    return replace(build, chart=replace(build.chart, files=files)).with_files()
