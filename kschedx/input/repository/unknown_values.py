"""Tells a broken Helm chart from one that only lacks the values of a real installation.

Many charts fail with their defaults alone, for example because a host name is required. If `kschedx
check` does not know the real values, it should report such a chart as not checked, and not as
broken. A syntax error, however, is an error with any values. A *build* is one run of Helm or
kustomize, with all its input.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.input.files.sources import is_encrypted
from kschedx.input.files.unrendered import CHART
from kschedx.input.repository.builds import (
    Build,
    Item,
    UnrenderableBuild,
    as_json,
    first_mapping,
    parse_documents,
)
from kschedx.input.repository.charts import VALUES_FILE
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.problems import ParseError, RenderError
from kschedx.input.repository.programs import ProgramError
from kschedx.input.repository.tree import File, Tree, join_in_tree, parent_folder
from kschedx.model.snapshot.snapshot import Source

_VALUES_FILE: Final = lazy_compile(r"values[^/]*\.ya?ml")
_NAMED_AS_VALUES: Final = lazy_compile(r"(values[^/]*|\bvalues/[^/]+)\.ya?ml$")
"""Pattern of a path such as `values-prod.yaml` or `values/prod.yaml`."""
_PLACEHOLDER: Final = lazy_compile(rb"\{[{%]|\$\{")
"""Pattern of the start of a placeholder. A file that has one need not be valid YAML yet."""
_MAX_BLANKS: Final = 20
"""The most empty defaults of a chart that are filled in on trial."""


class ChartWithoutValues(UnrenderableBuild, dict=True, kw_only=True):
    """A chart whose values are not known, so that only its syntax is checked."""

    with_defaults: HelmBuild
    """The build that would render the chart with its default values."""

    def render(self, downloads: Downloads) -> list[Item]:
        """Raise a syntax error if the chart has one, and otherwise the reason for skipping it."""
        self.with_defaults.require_parsable()
        raise next(errors_in_values(self.with_defaults), self.error)


def errors_in_values(build: HelmBuild) -> Iterator[ParseError]:
    """Yield an error for each `values*.yaml` in a chart's folder that is not valid YAML."""
    for path, file in build.chart.files.items():
        if not _VALUES_FILE.fullmatch(path):
            continue
        if _PLACEHOLDER.search(file.content) or is_encrypted(file.content):
            continue
        try:
            parse_documents(file.content, file.repository_path)
        except RenderError as error:
            match = re.search(r", line (\d+)", str(error))
            line = int(match[1]) if match else 1
            yield ParseError(str(error), Source(file.repository_path, line, 1))


def has_only_defaults(build: Build | None) -> bool:
    """Return whether `build` renders a chart with nothing but its default values.

    That is so if no object of Flux or Argo CD deploys the chart, and the user gives neither
    --values nor --set.
    """
    return (
        isinstance(build, HelmBuild)
        and build.name.kind == CHART
        and not (build.values_files or build.options)
    )


def may_lack_values(build: Build, error: Exception) -> bool:
    """Return whether helm may have failed with `error` only because the chart got no values."""
    return (
        has_only_defaults(build)
        and isinstance(error.__cause__, ProgramError)
        and type(error) is RenderError  # its subclasses are failures that no value would cure
    )


def values_files_near(chart_folder: str, tree: Tree) -> list[str]:
    """Return the values files in a chart's folder, its `values/` folder and its parent folder.

    The chart's own values.yaml is left out.
    """
    folders = chart_folder, join_in_tree(chart_folder, "values"), parent_folder(chart_folder)
    paths = (join_in_tree(folder, name) for folder in folders for name in tree.entry_names(folder))
    defaults = join_in_tree(chart_folder, VALUES_FILE)
    return [
        path for path in dict.fromkeys(paths) if _NAMED_AS_VALUES.search(path) and path != defaults
    ]


def with_one_empty_default_filled(build: Build) -> Iterator[HelmBuild]:
    """Yield copies of a chart's build, each with one empty default set to a dummy word.

    Yield nothing unless the build has only the chart's default values.
    """
    if isinstance(build, HelmBuild) and has_only_defaults(build):
        defaults = first_mapping(build.chart.files.get(VALUES_FILE), VALUES_FILE)
        for values in islice(_overrides_of_empty_values(defaults), _MAX_BLANKS):
            yield replace(build, values_files=[File(as_json(values))]).with_files()


def _overrides_of_empty_values(value: Any) -> Iterator[Any]:
    """Yield an override for each empty value: {"a": {"b": ""}} gives {"a": {"b": "value"}}."""
    if isinstance(value, dict):
        for key, child in value.items():
            for override in _overrides_of_empty_values(child):
                yield {key: override}
    elif value in (None, ""):
        yield "value"
