"""Tells the faults of a chart from those of values that only its installer knows."""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.repository.builds import Build, Item, Unreachable, as_json, first_mapping, parsed
from kschedx.model.repository.charts import VALUES_FILE
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.problems import ParseError, RenderError
from kschedx.model.repository.programs import ProgramError
from kschedx.model.repository.tree import File, Tree, parent_folder, within
from kschedx.model.snapshot.files.sources import is_encrypted
from kschedx.model.snapshot.files.unrendered import CHART
from kschedx.model.snapshot.snapshot import Source

_VALUES_FILE: Final = lazy_compile(r"values[^/]*\.ya?ml")
_NAMED_AS_VALUES: Final = lazy_compile(r"(values[^/]*|\bvalues/[^/]+)\.ya?ml$")
_PLACEHOLDER: Final = lazy_compile(rb"\{[{%]|\$\{")
_MAX_BLANKS: Final = 20


class ChartWithoutValues(Unreachable, dict=True, kw_only=True):
    """A chart whose values are not known, so that only its syntax is checked."""

    with_defaults: HelmBuild

    def render(self, downloads: Downloads) -> list[Item]:
        self.with_defaults.require_parsable()
        raise next(errors_in_values(self.with_defaults), self.error)


def errors_in_values(build: HelmBuild) -> Iterator[ParseError]:
    """Yield an error for each file of values in a chart's folder that is not YAML."""
    for path, file in build.chart.files.items():
        if not _VALUES_FILE.fullmatch(path):
            continue
        if _PLACEHOLDER.search(file.content) or is_encrypted(file.content):
            continue
        try:
            parsed(file.content, file.origin)
        except RenderError as error:
            line = re.search(r", line (\d+)", str(error))
            yield ParseError(str(error), Source(file.origin, int(line[1]) if line else 1, 1))


def has_only_defaults(build: Build | None) -> bool:
    """Return whether it is a chart that nothing declares, and that the user gives no values."""
    return (
        isinstance(build, HelmBuild)
        and build.name.kind == CHART
        and not (build.values or build.options)
    )


def may_lack_values(build: Build, error: Exception) -> bool:
    """Return whether Helm may fail for a chart only because nobody has given it values."""
    return (
        has_only_defaults(build)
        and isinstance(error.__cause__, ProgramError)
        and type(error) is RenderError
    )


def values_files_near(chart_folder: str, tree: Tree) -> list[str]:
    """Return the files of values in a chart's folder and beside it, apart from its defaults."""
    folders = chart_folder, within(chart_folder, "values"), parent_folder(chart_folder)
    paths = (within(folder, name) for folder in folders for name in tree.names(folder))
    defaults = within(chart_folder, VALUES_FILE)
    return [
        path for path in dict.fromkeys(paths) if _NAMED_AS_VALUES.search(path) and path != defaults
    ]


def with_one_blank_filled(build: Build) -> Iterator[HelmBuild]:
    """Yield a chart that has only its defaults, with a word for each empty one in turn."""
    if isinstance(build, HelmBuild) and has_only_defaults(build):
        defaults = first_mapping(build.chart.files.get(VALUES_FILE), VALUES_FILE)
        for values in islice(_fillings(defaults), _MAX_BLANKS):
            yield replace(build, values=[File(as_json(values))]).with_files()


def _fillings(value: Any) -> Iterator[Any]:
    if isinstance(value, dict):
        for key, part in value.items():
            yield from ({key: each} for each in _fillings(part))
    elif value in (None, ""):
        yield "value"
