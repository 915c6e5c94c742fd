"""The values of a revision: what a command gives, on top of what it reuses.

Upstream: Helm pkg/action/upgrade.go reuseValues, pkg/chart/common/util/coalesce.go (v4.2.0).
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.record import Record, replace
from kschedx.model.repository.builds import first_mapping, mapping_or_empty
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.tree import File

_PRINTED: Final = "PrintedValues"
_PRINTER: Final = {
    "templates/kschedx-values.yaml": File(
        b"{apiVersion: v1, kind: %s, metadata: {name: values}, values: {{ toJson .Values }} }"
        % _PRINTED.encode()
    )
}
_EMPTY_CHART: Final = {"Chart.yaml": File(b"{apiVersion: v2, name: values, version: 1.0.0}")}


class Values(Record):
    """The values of a revision, from the lowest rank to the highest."""

    stored: bytes = b""
    has_defaults: bool = True
    """False if `stored` includes the defaults of an earlier chart, which replace today's."""
    files: tuple[File, ...] = ()
    options: tuple[str, ...] = ()
    texts: tuple[str, ...] = ()
    """The contents of the files that the options name."""

    def secrets(self) -> Iterator[str]:
        """Yield the values that an error of Helm must not quote."""
        yield from self.texts
        for option in self.options:
            stated = option.partition("=")[2]
            yield stated.partition("=")[2]
            yield from (part.split("=", 1)[-1] for part in stated.split(","))
            yield from re.findall(r'"([^"]*)"', stated)
        layers = (first_mapping(file, file.origin or "values") for file in self.files)
        for leaf in leaves([json.loads(self.stored or b"null"), *layers]):
            if not isinstance(leaf, bool | None):
                yield str(leaf)


def leaves(value: Any) -> Iterator[Any]:
    """Yield the single values in nested maps and lists."""
    if isinstance(value, dict | list):
        for part in value.values() if isinstance(value, dict) else value:
            yield from leaves(part)
    else:
        yield value


def coalesced(new: dict[str, Any], old: dict[str, Any]) -> dict[str, Any]:
    """Return new values with the old ones that they lack. A null cancels one and goes with it."""
    merged = old | new
    for key in old.keys() & new.keys():
        if new[key] is None:
            del merged[key]
        elif isinstance(new[key], dict) and isinstance(old[key], dict):
            merged[key] = coalesced(new[key], old[key])
    return merged


def printed_values(build: HelmBuild, downloads: Downloads, *, with_chart: bool) -> dict[str, Any]:
    """Return the values of a build as Helm parses them, with or without its chart's defaults."""
    files = {**(build.chart.files if with_chart else _EMPTY_CHART), **_PRINTER}
    chart = replace(build.chart, files=files, missing=build.chart.missing if with_chart else ())
    build = replace(build, chart=chart, checks_schema=False)
    items = (item.value for item in build.with_files().render(downloads))
    return mapping_or_empty(
        next(item for item in items if item.get("kind") == _PRINTED).get("values")
    )
