"""The chart values of a Helm command, and how Helm merges them with those that an upgrade reuses.

Values come from files, from options such as --set, and from the previous revision. kschedx does not
parse the options itself. To learn the values as Helm sees them, it lets `helm template` render an
extra template that prints them. Any value may be a secret, and so must be masked in Helm's errors.

Upstream: Helm pkg/action/upgrade.go reuseValues, pkg/chart/common/util/coalesce.go (v4.2.0).
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.nested_values import mapping_or_empty
from kschedx.base.record import Record, replace
from kschedx.input.repository.builds import first_mapping
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.tree import File

_PRINTED_KIND: Final = "PrintedValues"
_PRINTING_TEMPLATE: Final = frozendict() | {
    "templates/kschedx-values.yaml": File(
        b"{apiVersion: v1, kind: %s, metadata: {name: values}, values: {{ toJson .Values }} }"
        % _PRINTED_KIND.encode()
    )
}
"""A chart file that renders one object of a made-up kind, which has all values."""
_EMPTY_CHART: Final = frozendict() | {
    "Chart.yaml": File(b"{apiVersion: v2, name: values, version: 1.0.0}")
}


class ValueSources(Record):
    """A revision's value sources. Files override `reused_json`, and options override both."""

    reused_json: bytes = b""
    """The reused values, merged with the command's own, as JSON; empty if none are reused."""
    has_defaults: bool = True
    """Whether the chart's defaults apply. They do not if `reused_json` has the old chart's."""
    files: tuple[File, ...] = ()
    options: tuple[str, ...] = ()
    """Options such as "--set=a=1,b=2"."""
    texts: tuple[str, ...] = ()
    """Further texts that may be secret, such as the contents of the files of --set-file."""

    def secrets(self) -> Iterator[str]:
        """Yield the values that an error of Helm must not quote."""
        yield from self.texts
        for option in self.options:
            # The option is not really parsed, so yield each piece that may be a value.
            assignments = option.partition("=")[2]  # such as "a=1,b=2"
            yield assignments.partition("=")[2]  # one value, which may contain commas
            yield from (part.split("=", 1)[-1] for part in assignments.split(","))
            yield from re.findall(r'"([^"]*)"', assignments)  # the strings of --set-json
        layers = (first_mapping(file, file.repository_path or "values") for file in self.files)
        for leaf in leaves([json.loads(self.reused_json or b"null"), *layers]):
            if not isinstance(leaf, bool | None):
                yield str(leaf)


def leaves(value: Any) -> Iterator[Any]:
    """Yield the scalars in nested maps and lists."""
    if isinstance(value, dict):
        for child in value.values():
            yield from leaves(child)
    elif isinstance(value, list):
        for child in value:
            yield from leaves(child)
    else:
        yield value


def coalesced(new: dict[str, Any], old: dict[str, Any]) -> dict[str, Any]:
    """Return `new` merged over `old`, as Helm merges values.

    If `new` has null for a key of `old`, the result does not have that key at all.
    """
    merged = old | new
    for key in old.keys() & new.keys():
        if new[key] is None:
            del merged[key]
        elif isinstance(new[key], dict) and isinstance(old[key], dict):
            merged[key] = coalesced(new[key], old[key])
    return merged


def values_as_parsed_by_helm(
    build: HelmBuild, downloads: Downloads, *, with_chart: bool
) -> dict[str, Any]:
    """Run helm, and return the values of `build` as Helm parses them.

    With `with_chart`, they include the chart's defaults. Otherwise an empty chart is rendered.
    """
    if with_chart:
        chart = replace(build.chart, files={**build.chart.files, **_PRINTING_TEMPLATE})
    else:
        chart = replace(
            build.chart, files={**_EMPTY_CHART, **_PRINTING_TEMPLATE}, missing_dependencies=()
        )
    build = replace(build, chart=chart, checks_schema=False)
    documents = (item.value for item in build.with_files().render(downloads))
    printed = next(document for document in documents if document.get("kind") == _PRINTED_KIND)
    return mapping_or_empty(printed.get("values"))
