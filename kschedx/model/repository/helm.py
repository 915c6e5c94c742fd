"""Renders a release with `helm template`."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import cached_property, replace
from kschedx.model.api.release import Release
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.builds import (
    Build,
    Item,
    as_json,
    first_mapping,
    items_in,
    merge_values,
    strings_in,
)
from kschedx.model.repository.charts import VALUES_FILE, Chart
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.generated_values import with_placeholders
from kschedx.model.repository.plain_values import differences
from kschedx.model.repository.problems import (
    UNKNOWN_VARIABLE,
    OutOfReachError,
    ParseError,
    RenderError,
    SetupError,
)
from kschedx.model.repository.programs import (
    ProgramError,
    empty_environment,
    environment_of_user,
    find_program,
    run,
    temporary_copy,
)
from kschedx.model.repository.tree import File
from kschedx.model.snapshot.files.unrendered import CHART, CHART_FILE
from kschedx.model.snapshot.snapshot import Source

UNKNOWN_VALUE: Final = "not-known-to-kschedx"
"""What an option sets in place of a value that is a secret, or that only the deploy tool knows."""

_OTHER_VALUE: Final = "22222222"
_NOT_JUDGED: Final = frozenset(
    {"annotations", "args", "command", "data", "env", "image", "stringData"}
)
"""The fields in which such a value does not matter."""
_DEPENDS_ON_UNKNOWN: Final = "it depends on a value that is a secret, or is set when it is deployed"
_REFERENCES: Final = ("$ref", "$dynamicRef", "$recursiveRef", "$schema")
_NEEDS_NO_DOWNLOAD: Final = lazy_compile(
    r"#.*|https?://json-schema\.org/(draft-0[467]/|draft/(2019-09|2020-12)/)?schema#?"
)
_CHART: Final = "chart"
_RELEASE_NAME: Final = lazy_compile(r"[a-z0-9][a-z0-9.-]*")
_SOURCE: Final = lazy_compile(rb"(?m)^# Source: (.*?)\r?$")
_RANDOM: Final = lazy_compile(
    rb"\{\{[^}]*\b(rand[A-Z]|uuidv4|gen[A-Z]|now\b|htpasswd|bcrypt|shuffle|encryptAES)"
)
_ASKS_FOR_API: Final = lazy_compile(rb'(APIVersions\.Has\s+")([\w.-]+/v\w+)')
_PARSE_ERROR: Final = lazy_compile(r"Error: parse error at \([^/]+/(.+?):(\d+)\): (?!function )")
"""Pattern of a syntax error. An unknown function is none, as another version may have it."""
_SWITCH: Final = lazy_compile(r"[=,]([\w.-]+)=(true|false)\b")


class HelmBuild(Build, dict=True, kw_only=True):
    """A chart with its values."""

    chart: Chart
    release: str
    server: Release
    values: Sequence[File] = ()
    """The files of values, of which a later one wins."""
    options: Sequence[str] = ()
    """Options of helm that set values, such as "--set=a=b"."""
    has_defaults: bool = True
    """Whether the chart's own values.yaml counts."""
    values_field: tuple[str | int, ...] = ()
    """The field of the declaring object that can hold values; empty if there is none."""
    checks_schema: bool = True
    """Whether the deploy tool holds the values against the chart's values.schema.json."""
    reused_values: bytes = b""
    """The values of an installed release, which rank lowest. They are never written to a file."""
    cluster_options: Sequence[str] = ()
    """The options with which the chart's `lookup` reads the user's cluster; usually none."""
    is_for_kustomize: bool = False
    """Whether kustomize reads the chart's objects before they are applied."""

    def with_files(self) -> Self:
        """Return the build with `files` set from the chart and the values."""
        files = {f"values/{number}.yaml": file for number, file in enumerate(self.values)}
        files |= {f"{_CHART}/{path}": file for path, file in self.chart.files.items()}
        return replace(self, files=files, notes=self.chart.notes)

    @property
    def settings(self) -> Any:
        values = self.options, self.has_defaults, self.checks_schema, self.is_for_kustomize
        return self.release, self.server.minor, self.chart.missing, values

    @cached_property
    def used(self) -> frozenset[str]:
        return self.chart.deployed_files.union(file.origin for file in self.values if file.origin)

    @property
    def values_file(self) -> str:
        """The file of values in the repository that ranks highest; empty if there is none."""
        own = self.chart.files.get(VALUES_FILE) if self.name.kind == CHART else None
        return next((f.origin for f in reversed((own, *self.values)) if f and f.origin), "")

    def given_values(self) -> dict[str, Any]:
        """Return the merged files of values, and the switches that the options set.

        Raises RenderError if a file is not YAML.
        """
        layers = [first_mapping(file, file.origin or "values") for file in self.values]
        for path, switch in _SWITCH.findall(" ".join(self.options)):
            value: Any = switch == "true"
            for key in reversed(path.split(".")):
                value = {key: value}
            layers.append(value)
        return merge_values(layers)

    def render(self, downloads: Downloads) -> list[Item]:
        if "${" in self.release + self.namespace:
            raise OutOfReachError(UNKNOWN_VARIABLE)
        if not _RELEASE_NAME.fullmatch(self.release):
            raise RenderError("its release name is not valid")
        try:
            return self._known_items(self.chart.complete(downloads, self.given_values()))
        except OutOfReachError:
            self.require_parsable()
            raise

    def require_parsable(self) -> None:
        """Raise ParseError for a broken template. That takes no values and no dependencies."""
        own = {
            f"{_CHART}/{path}": file.content
            for path, file in self.chart.files.items()
            if file.origin and path.startswith(("templates/", ".helmignore"))
        }
        if not own:
            return
        bare = replace(self, values=(), options=(), reused_values=b"", cluster_options=())
        name = text_at(first_mapping(self.chart.files.get(CHART_FILE), CHART_FILE), "name")
        about = as_json({"apiVersion": "v2", "name": name, "version": "1.0.0"})
        try:
            bare._helm({**own, f"{_CHART}/{CHART_FILE}": about}, ["v1"])
        except ProgramError as error:
            if isinstance(why := self._why_failed(error), ParseError):
                raise why from error
        except RenderError:  # without helm, nothing is known
            return

    def _known_items(self, chart: Mapping[str, File]) -> list[Item]:
        if not any(UNKNOWN_VALUE in option for option in self.options):
            return self._items(chart)
        # What is the same with another value in its place does not depend on the unknown one.
        other = [option.replace(UNKNOWN_VALUE, _OTHER_VALUE) for option in self.options]
        try:
            one, two = (
                replace(self, options=options, checks_schema=False)._items(chart)
                for options in (self.options, other)
            )
        except RenderError as error:
            find_program("helm")
            raise OutOfReachError(_DEPENDS_ON_UNKNOWN) from error
        if len(one) != len(two):
            raise OutOfReachError(_DEPENDS_ON_UNKNOWN)
        return list(map(_unless_different, one, two))

    def _items(self, chart: Mapping[str, File]) -> list[Item]:
        items = self._template(chart)
        if any(_RANDOM.search(file.content) for file in chart.values()):
            again = self._template(chart)
            if len(again) == len(items):
                items = [
                    replace(first, value=with_placeholders(first.value, second.value))
                    for first, second in zip(items, again, strict=True)
                ]
        return items

    def _template(self, chart: Mapping[str, File]) -> list[Item]:
        served = served_kinds(self.server.minor)
        versions = {version for version, _ in served}
        files = {path: file.content for path, file in self.files.items()}
        files |= {
            f"{_CHART}/{path}": _without_removed_apis(file.content, versions)
            for path, file in chart.items()
        }
        if not self.has_defaults:
            files[f"{_CHART}/{VALUES_FILE}"] = b""
        apis = sorted({*versions, *(f"{version}/{kind}" for version, kind in served)})
        try:
            output = self._helm(files, apis)
        except ProgramError as error:
            # Some charts refuse to render without the custom resources that they use.
            asked = {m[2].decode() for text in files.values() for m in _ASKS_FOR_API.finditer(text)}
            groups = {each: each.partition("/")[0] for each in asked - versions}
            named = [each for each, group in sorted(groups.items()) if group in str(error)]
            if not named:
                raise self._why_failed(error) from error
            try:
                output = self._helm(files, [*apis, *named])
            except ProgramError as later:
                raise self._why_failed(later) from later
        return list(_items_in(output, chart, as_kustomize=self.is_for_kustomize))

    def _why_failed(self, error: ProgramError) -> RenderError:
        if "unknown flag: --skip-schema-validation" in str(error):
            return SetupError("helm is older than 3.16")
        failure = self.failure("helm", error)
        place = _PARSE_ERROR.search(str(error))
        if place and (file := self.chart.files.get(place[1])) and file.origin:
            line = min(int(place[2]), len(file.content.splitlines()))
            return ParseError(str(failure), Source(file.origin, line, 1))
        return failure

    def _helm(self, files: Mapping[str, bytes], apis: Sequence[str]) -> bytes:
        helm = find_program("helm")
        given = (file.content for file in self.values)
        schemas = (text for path, text in files.items() if path.endswith("/values.schema.json"))
        is_checked = self.checks_schema and not any(b"${" in text for text in given)
        is_checked = is_checked and all(map(_is_self_contained, schemas))
        with temporary_copy(files) as folder:
            command = (
                *(helm, "template", self.release, str(folder / _CHART)),
                f"--namespace={self.namespace}",
                f"--kube-version=1.{self.server.minor}.{self.server.patch or 0}",
                f"--api-versions={','.join(apis)}",
                *(() if is_checked else ("--skip-schema-validation",)),
                *(("--values=-",) if self.reused_values else ()),
                *(f"--values={folder}/values/{number}.yaml" for number in range(len(self.values))),
                *self.options,
                *self.cluster_options,
            )
            environment = (
                environment_of_user() if self.cluster_options else empty_environment(folder)
            )
            return run(command, folder, environment, self.reused_values)


def _is_self_contained(schema: bytes) -> bool:
    """Return whether a schema refers to no other, which Helm would fetch."""
    pairs: list[tuple[str, Any]] = []
    try:
        json.loads(schema, object_pairs_hook=pairs.extend)
    except (ValueError, RecursionError):
        return False
    references = (value for key, value in pairs if key in _REFERENCES and isinstance(value, str))
    return all(map(_NEEDS_NO_DOWNLOAD.fullmatch, references))


def _unless_different(one: Item, other: Item) -> Item:
    addresses = (address for address, _ in differences(one.value, other.value))
    if any(map(_NOT_JUDGED.isdisjoint, addresses)):
        return replace(one, doubt=_DEPENDS_ON_UNKNOWN, is_known=False)
    return one


def capability_options(settings: Mapping[str, Any]) -> list[str]:
    """Return the options for `apiVersions` and `kubeVersion`, which kustomize and Argo CD have."""
    options = [f"--api-versions={each}" for each in strings_in(settings.get("apiVersions"))]
    version = text_at(settings, "kubeVersion")
    return [*options, f"--kube-version={version}"] if version else options


def _without_removed_apis(template: bytes, served: set[str]) -> bytes:
    """Make a template's tests for a removed API fail. `helm template` claims to have them all."""
    groups = {"extensions", *(version.partition("/")[0] for version in served)}

    def renamed(match: re.Match[bytes]) -> bytes:
        version = match[2].decode()
        is_removed = version not in served and version.partition("/")[0] in groups
        return match[1] + b"removed." + match[2] if is_removed else match[0]

    return _ASKS_FOR_API.sub(renamed, template)


def _items_in(output: bytes, chart: Mapping[str, File], *, as_kustomize: bool) -> Iterator[Item]:
    _, *parts = _SOURCE.split(output)
    for name, text in zip(parts[::2], parts[1::2], strict=True):
        template = name.decode(errors="replace")
        file = chart.get(template.partition("/")[2])
        source = Source(file.origin, 1, 1) if file and file.origin else None
        items = items_in(text, template, as_kustomize=as_kustomize)
        yield from (Item(item.value, source, template) for item in items)
