"""Renders a Helm chart with `helm template`, so that its objects can be checked.

The user's helm runs on a temporary copy of the chart, normally without a cluster. A chart is
rendered twice if its output can depend on something that kschedx cannot know: a random value, or a
secret for which `UNKNOWN_VALUE` stands in. Comparing both outputs shows which fields depend on it.
OutOfReachError means that the output cannot be known, and RenderError that helm fails.

A file's `repository_path` is its path in the user's repository. It is empty for a file that is
downloaded, unpacked or generated, which the user cannot edit.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import ABSENT, Address, text_at, value_at, with_value_at
from kschedx.base.record import replace
from kschedx.input.files.unrendered import CHART, CHART_FILE
from kschedx.input.repository.builds import (
    Build,
    BuildGap,
    Item,
    as_json,
    first_mapping,
    items_in,
    merge_values,
    strings_in,
)
from kschedx.input.repository.charts import VALUES_FILE, Chart, with_revision
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.generated_values import with_placeholders
from kschedx.input.repository.plain_values import differences, scalar_addresses
from kschedx.input.repository.problems import (
    UNKNOWN_VARIABLE,
    OutOfReachError,
    ParseError,
    RenderError,
    SetupError,
)
from kschedx.input.repository.programs import (
    ProgramError,
    empty_environment,
    environment_of_user,
    find_program,
    run,
    temporary_copy,
)
from kschedx.input.repository.tree import File
from kschedx.input.repository.values_schema import (
    SCHEMA_FILE,
    is_refusal,
    offline_schemas,
    refused_paths,
    without_values,
)
from kschedx.model.api.release import Release
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.snapshot.snapshot import Source

UNKNOWN_VALUE: Final = "not-known-to-kschedx"
"""The stand-in for a value that is a secret, or that is only known at the time of deployment."""

_SECOND_STAND_IN: Final = "22222222"
"""What replaces `UNKNOWN_VALUE` in the second rendering."""
_UNCHECKED_FIELDS: Final = frozenset(
    {"annotations", "args", "command", "data", "env", "image", "stringData"}
)
"""The fields below which an unknown value does not keep an object from being checked."""
_DEPENDS_ON_UNKNOWN: Final = "it depends on a value that is a secret, or is set when it is deployed"
_FOREIGN_SCHEMA: Final = BuildGap(
    "",
    f"its values are not fully checked against {SCHEMA_FILE}, which refers to another document",
    "run helm template, which fetches that document",
)
_UNKNOWN_FOR_SCHEMA: Final = BuildGap(
    "",
    f"{SCHEMA_FILE} may refuse a value that is a secret or a variable",
    "run helm template with the real value",
)
_SKIP_SCHEMA: Final = "--skip-schema-validation"
LOOKUP: Final = lazy_compile(rb"\{\{[^}]*\blookup\s")
"""Matches a call of the function with which a template reads the cluster."""
_CHART_FOLDER: Final = "chart"
"""The folder of the chart in the temporary copy."""
_RELEASE_NAME: Final = lazy_compile(r"[a-z0-9][a-z0-9.-]*")
_SOURCE_COMMENT: Final = lazy_compile(rb"(?m)^# Source: (.*?)\r?$")
"""Matches the comment with the template's name that helm prints before each document."""
_RANDOM_FUNCTION: Final = lazy_compile(
    rb"\{\{[^}]*\b(rand[A-Z]|uuidv4|gen[A-Z]|now\b|htpasswd|bcrypt|shuffle|encryptAES)"
)
"""Matches a call of a template function whose result differs at each rendering."""
_API_TEST: Final = lazy_compile(rb'(APIVersions\.Has\s+")([\w.-]+/v\w+)')
"""Matches a template's test whether the cluster has an API. The second group is its version."""
_PARSE_ERROR: Final = lazy_compile(r"Error: parse error at \([^/]+/(.+?):(\d+)\): (?!function )")
"""Matches helm's message for a syntax error, with the template's path and the line.

An unknown function does not count, as another version of helm may have it.
"""
_BOOLEAN_OPTION: Final = lazy_compile(r"[=,]([\w.-]+)=(true|false)\b")
"""Matches a boolean in a `--set` option, such as "redis.enabled=false"."""


class HelmBuild(Build, dict=True, kw_only=True):
    """One run of `helm template`: a chart with its values. Call `with_files` after creating it."""

    chart: Chart
    release_name: str
    """The name of the Helm release."""
    kube_version: Release
    """The Kubernetes version for which the chart is rendered."""
    values_files: Sequence[File] = ()
    """The files of values. A later file overrides an earlier one."""
    options: Sequence[str] = ()
    """Further options of helm, such as "--set=a=b"."""
    uses_default_values: bool = True
    """Whether the chart's own values.yaml counts."""
    values_field: Address = ()
    """The field of the HelmRelease or Application in which a fix can set values; may be empty."""
    checks_schema: bool = True
    """Whether the deploy tool validates the values against the chart's values.schema.json."""
    may_have_variables: bool = True
    """Whether a value such as "${REPLICAS}" may still be replaced before Helm sees it."""
    reused_values: bytes = b""
    """The values of an installed release, which all other given values override.

    They reach helm through its standard input, and are never written to a file.
    """
    cluster_options: Sequence[str] = ()
    """The options with which the chart's `lookup` reads the user's cluster; usually none."""
    is_for_kustomize: bool = False
    """Whether kustomize reads the output, and so takes an unquoted yes or off as a string."""
    upgrade_to: int = 0
    """The revision, if the release is installed and the chart is to see `.Release.IsUpgrade`."""

    def with_files(self) -> Self:
        """Return the build with `files` set from the chart and the values."""
        files = {f"values/{number}.yaml": file for number, file in enumerate(self.values_files)}
        files |= {f"{_CHART_FOLDER}/{path}": file for path, file in self.chart.files.items()}
        return replace(self, files=files, notes=self.chart.notes)

    @property
    def settings(self) -> Any:
        values = self.options, self.uses_default_values, self.checks_schema, self.is_for_kustomize
        return self.release_name, self.kube_version.minor, self.chart.missing_dependencies, values

    @cached_property
    def deployed_paths(self) -> frozenset[str]:
        return self.chart.deployed_files.union(
            file.repository_path for file in self.values_files if file.repository_path
        )

    @property
    def values_file(self) -> str:
        """The path in the repository of the values with the highest precedence; empty if none.

        The chart's own values.yaml counts only if the chart is checked by itself, and not as a part
        of something else, such as a HelmRelease.
        """
        defaults = self.chart.files.get(VALUES_FILE) if self.name.kind == CHART else None
        for file in reversed((defaults, *self.values_files)):
            if file and file.repository_path:
                return file.repository_path
        return ""

    def merged_values(self) -> dict[str, Any]:
        """Return the merged files of values, with the booleans that the `--set` options set.

        That is enough to tell which dependencies are enabled. Raises RenderError if a file is not
        YAML.
        """
        layers = [
            first_mapping(file, file.repository_path or "values") for file in self.values_files
        ]
        for path, switch in _BOOLEAN_OPTION.findall(" ".join(self.options)):
            layers.append(with_value_at({}, path, switch == "true"))
        return merge_values(layers)

    def render(self, downloads: Downloads) -> list[Item]:
        if "${" in self.release_name + self.namespace:  # a variable that was not substituted
            raise OutOfReachError(UNKNOWN_VARIABLE)
        if not _RELEASE_NAME.fullmatch(self.release_name):
            raise RenderError("its release name is not valid")
        try:
            chart = self.chart.files_with_dependencies(downloads, self.merged_values())
            if self.upgrade_to and (items := self._render_as_upgrade(chart)) is not None:
                return items
            return self._render_marking_unknowns(chart)
        except OutOfReachError:
            # Even if the output cannot be known, a syntax error can be reported.
            self.require_parsable()
            raise

    def _render_as_upgrade(self, chart: Mapping[str, File]) -> list[Item] | None:
        """Return the objects of an upgrade; None if only the live cluster could render one."""
        upgrade = replace(self, options=[*self.options, "--is-upgrade"])
        try:
            return upgrade._render_marking_unknowns(with_revision(chart, self.upgrade_to))
        except RenderError:
            # Such a chart may refuse an upgrade unless it finds the passwords of its install.
            if _may_look_up(chart):
                return None
            raise

    def require_parsable(self) -> None:
        """Raise ParseError if one of the chart's own templates has a syntax error.

        The test needs no values and no dependencies, so it works when the chart cannot be rendered.
        """
        templates = {
            f"{_CHART_FOLDER}/{path}": file.content
            for path, file in self.chart.files.items()
            if file.repository_path and path.startswith(("templates/", ".helmignore"))
        }
        if not templates:
            return
        bare = replace(self, values_files=(), options=(), reused_values=b"", cluster_options=())
        name = text_at(first_mapping(self.chart.files.get(CHART_FILE), CHART_FILE), "name")
        minimal_chart_file = as_json({"apiVersion": "v2", "name": name, "version": "1.0.0"})
        try:
            bare._run_helm(
                {**templates, f"{_CHART_FOLDER}/{CHART_FILE}": minimal_chart_file}, ["v1"]
            )
        except ProgramError as error:
            # Any other failure is to be expected without values.
            failure = self._translate_error(error)
            if isinstance(failure, ParseError):
                raise failure from error
        except RenderError:  # without helm, nothing is known
            return

    def _render_marking_unknowns(self, chart: Mapping[str, File]) -> list[Item]:
        """Render the chart, and mark the objects that depend on an `UNKNOWN_VALUE`."""
        if not any(UNKNOWN_VALUE in option for option in self.options):
            return self._render_repeatably(chart)
        # What is the same with another value in its place does not depend on the unknown one.
        other_options = [option.replace(UNKNOWN_VALUE, _SECOND_STAND_IN) for option in self.options]
        other = replace(self, options=other_options, checks_schema=False)
        try:
            first = self._render_repeatably(chart)
            second = other._render_repeatably(chart)
        except RenderError as error:
            if is_refusal(str(error.__cause__)):  # the schema refuses a value that is known
                raise
            find_program("helm")  # if helm is missing, report that and not the unknown value
            raise OutOfReachError(_DEPENDS_ON_UNKNOWN) from error
        if len(first) != len(second):
            raise OutOfReachError(_DEPENDS_ON_UNKNOWN)
        return list(map(_mark_if_different, first, second, strict=False))

    def _render_repeatably(self, chart: Mapping[str, File]) -> list[Item]:
        """Render the chart, with fixed placeholders for the values that it generates at random."""
        items = self._render_once(chart)
        if any(_RANDOM_FUNCTION.search(file.content) for file in chart.values()):
            again = self._render_once(chart)
            if len(again) == len(items):  # otherwise the objects cannot be compared in pairs
                items = [
                    replace(first, value=with_placeholders(first.value, second.value))
                    for first, second in zip(items, again, strict=True)
                ]
        return items

    def _render_once(self, chart: Mapping[str, File]) -> list[Item]:
        """Render the files `chart` for the APIs that the cluster's version serves."""
        served = served_kinds(self.kube_version.minor)
        versions = {version for version, _ in served}
        files = {path: file.content for path, file in self.files.items()}
        files |= {
            f"{_CHART_FOLDER}/{path}": _without_removed_apis(file.content, versions)
            for path, file in chart.items()
        }
        if not self.uses_default_values:
            files[f"{_CHART_FOLDER}/{VALUES_FILE}"] = b""
        apis = sorted({*versions, *(f"{version}/{kind}" for version, kind in served)})
        try:
            output, gap = self._run_helm_with_schema(files, apis)
        except ProgramError as error:
            # Some charts refuse to render without the custom resources that they use. Try again as
            # if the cluster had those.
            missing_apis = _apis_named_in_error(files, versions, str(error))
            if not missing_apis:
                raise self._translate_error(error) from error
            try:
                output, gap = self._run_helm_with_schema(files, [*apis, *missing_apis])
            except ProgramError as second_error:
                raise self._translate_error(second_error) from second_error
        items = _parse_helm_output(output, chart, as_kustomize=self.is_for_kustomize)
        return [replace(item, gap=gap) for item in items] if gap else list(items)

    def _run_helm_with_schema(
        self, files: Mapping[str, bytes], apis: Sequence[str]
    ) -> tuple[bytes, BuildGap | None]:
        """Return helm's output, and why a schema may still refuse the values, if one may."""
        if not self.checks_schema:
            return self._run_helm(files, apis, _SKIP_SCHEMA), None
        try:
            offline = offline_schemas(files)
        except ValueError as error:
            raise RenderError(f"{SCHEMA_FILE} cannot be read as JSON: {error}") from None
        try:
            output = self._run_helm({**files, **offline.lenient} if offline else files, apis)
        except ProgramError as error:
            if not is_refusal(str(error)):
                raise
            if offline and (offline.may_negate or offline.has_unknown_dialect):
                return self._run_helm(files, apis, _SKIP_SCHEMA), _FOREIGN_SCHEMA
            if self._refuses_only_unknowns(str(error)):
                return self._run_helm(files, apis, _SKIP_SCHEMA), _UNKNOWN_FOR_SCHEMA
            raise
        if offline:
            # If the values pass whatever the other documents say, those do not matter.
            try:
                self._run_helm({**files, **offline.strict}, apis)
            except ProgramError:
                return output, _FOREIGN_SCHEMA
        return output, None

    def _refuses_only_unknowns(self, message: str) -> bool:
        """Return whether each violation in helm's error is about a value that is not known yet."""
        unknown = [
            re.findall(r"[^.\[\]]+", option.split("=")[1])
            for option in self.options
            if UNKNOWN_VALUE in option
        ]
        if self.may_have_variables:
            values = scalar_addresses(merged := self.merged_values())
            unknown += (
                list(map(str, each))
                for each in values
                if "${" in str(value_at(merged, each, ABSENT))
            )
        # A violation can be about a parent of the value, and its path begins within a subchart.
        paths = [f"/{'/'.join(path)}/" for path in unknown]
        refused = [f"/{'/'.join(path)}/" for path in refused_paths(message)]
        return bool(refused) and all(any(each in path for path in paths) for each in refused)

    def _translate_error(self, error: ProgramError) -> RenderError:
        """Translate an error of helm into a SetupError, a ParseError or a plain RenderError."""
        if "unknown flag: --skip-schema-validation" in str(error):
            return SetupError("helm is older than 3.16")
        failure = self.make_render_error("helm", ProgramError(without_values(str(error))))
        match = _PARSE_ERROR.search(str(error))
        if match and (file := self.chart.files.get(match[1])) and file.repository_path:
            line = min(int(match[2]), len(file.content.splitlines()))
            return ParseError(str(failure), Source(file.repository_path, line, 1))
        return failure

    def _run_helm(self, files: Mapping[str, bytes], apis: Sequence[str], *flags: str) -> bytes:
        """Run `helm template` on a temporary copy of `files`, and return its output."""
        helm = find_program("helm")
        with temporary_copy(files) as folder:
            command = [
                helm,
                "template",
                self.release_name,
                str(folder / _CHART_FOLDER),
                f"--namespace={self.namespace}",
                f"--kube-version=1.{self.kube_version.minor}.{self.kube_version.patch or 0}",
                f"--api-versions={','.join(apis)}",
                *flags,
            ]
            if self.reused_values:
                command.append("--values=-")
            for number in range(len(self.values_files)):
                command.append(f"--values={folder}/values/{number}.yaml")
            command += [*self.options, *self.cluster_options]
            environment = (
                environment_of_user() if self.cluster_options else empty_environment(folder)
            )
            return run(command, folder, environment, self.reused_values)


def _apis_named_in_error(files: Mapping[str, bytes], served: set[str], message: str) -> list[str]:
    """Return the API versions that the templates test for and that helm's error seems to be about.

    They are not among the versions `served`, and their group occurs in `message`.
    """
    tested: set[str] = set()
    for content in files.values():
        tested.update(match[2].decode() for match in _API_TEST.finditer(content))
    return [version for version in sorted(tested - served) if version.partition("/")[0] in message]


def _mark_if_different(first: Item, second: Item) -> Item:
    """Return `first`, marked as unknown if its second rendering differs in a field that matters."""
    for address, _ in differences(first.value, second.value):
        if _UNCHECKED_FIELDS.isdisjoint(address):
            return replace(first, doubt=_DEPENDS_ON_UNKNOWN, is_checkable=False)
    return first


def capability_options(settings: Mapping[str, Any]) -> list[str]:
    """Return helm's options for the fields `apiVersions` and `kubeVersion` of `settings`.

    Both a kustomization's `helmCharts` and a source of Argo CD have these fields.
    """
    options = [f"--api-versions={api}" for api in strings_in(settings.get("apiVersions"))]
    version = text_at(settings, "kubeVersion")
    return [*options, f"--kube-version={version}"] if version else options


def _without_removed_apis(template: bytes, served: set[str]) -> bytes:
    """Rewrite a template so that its tests for an API that Kubernetes has removed are false.

    `helm template` reports old versions such as policy/v1beta1 as available, whatever the cluster's
    version. So the template is made to ask for "removed.policy/v1beta1" instead.
    """
    built_in_groups = {"extensions", *(version.partition("/")[0] for version in served)}

    def rewrite(match: re.Match[bytes]) -> bytes:
        version = match[2].decode()
        is_removed = version not in served and version.partition("/")[0] in built_in_groups
        return match[1] + b"removed." + match[2] if is_removed else match[0]

    return _API_TEST.sub(rewrite, template)


def _parse_helm_output(
    output: bytes, chart: Mapping[str, File], *, as_kustomize: bool
) -> Iterator[Item]:
    """Yield the objects in helm's output, each with the template that it comes from."""
    # The split gives the text before the first comment, and then names and documents in turn.
    _, *parts = _SOURCE_COMMENT.split(output)
    for name, text in zip(parts[::2], parts[1::2], strict=True):
        template = name.decode(errors="replace")
        file = chart.get(template.partition("/")[2])  # the name begins with the chart's name
        source = Source(file.repository_path, 1, 1) if file and file.repository_path else None
        for item in items_in(text, template, as_kustomize=as_kustomize):
            yield Item(item.value, source, template)


def _may_look_up(files: Mapping[str, File]) -> bool:
    """Return whether the templates among a chart's files may read objects of the cluster."""
    # A packed subchart cannot be searched.
    return any(path.endswith(".tgz") or LOOKUP.search(file.content) for path, file in files.items())
