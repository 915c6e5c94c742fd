"""Renders the chart of `helm install` or `helm upgrade` with the values that Helm would use.

The rendering is done by the user's own `helm template`, which knows nothing of an installed
release. So this module adds what a real upgrade has: the values that are reused from the previous
revision, and the revision number.

In all functions here, `base` is the revision that the command replaces, or None for an install.
`server` is the Kubernetes version of the cluster.

Upstream: Helm pkg/cli/values/options.go (v4.2.0).
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cache, cached_property, partial, reduce
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import text_at
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.helm.flags import pulling_options, setting_options, with_flags
from kschedx.changes.deploy.helm.preflight import UNKNOWN_KIND_PATTERN, UnknownKindError
from kschedx.changes.deploy.helm.revisions import (
    InstalledRevision,
    ReleaseName,
    ReleaseRevision,
    RenderedRevision,
    RevisionContent,
)
from kschedx.changes.deploy.helm.values import (
    ValueSources,
    coalesced,
    leaves,
    values_as_parsed_by_helm,
)
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.input.files.unrendered import CHART
from kschedx.input.repository.builds import Name, as_json, first_mapping
from kschedx.input.repository.charts import Chart, with_revision
from kschedx.input.repository.helm import LOOKUP, HelmBuild
from kschedx.input.repository.problems import RenderError
from kschedx.input.repository.programs import ProgramError, cleanup_on_signals, find_program
from kschedx.input.repository.tree import File
from kschedx.input.repository.workstation import Workstation
from kschedx.model.api.release import Release
from kschedx.model.snapshot.definition_files import DefinitionFiles
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.model.snapshot.snapshot import Source
from kschedx.replay.apiserver.errors import Objection, RefusedError

_MAY_HOLD_CRDS: Final = lazy_compile(r"(^|/)crds/|\.tgz$")
"""Matches the path of a file in a `crds` folder, or of a packed subchart, which may have one."""
_TOP_KEY: Final = lazy_compile(r'[=,{]\s*"?([\w-]+)')
"""Finds the top-level keys in options such as "--set=image.tag=2,replicas=3", among other words."""
_NEEDS_CLUSTER: Final = "the chart looks up objects, which only the live cluster shows"


class ChartRenderer(Record, dict=True):
    """Renders the chart of one command. The results are cached for all simulations."""

    call: KubectlCall
    stdin: str | None
    """The command's here-document, which `--values -` reads; None if there is none."""
    workstation: Workstation

    @cached_property
    def _results(self) -> dict[object, RenderedRevision | Exception]:
        """A cache of each rendered revision, or of the error that its rendering has raised."""
        return {}

    @cached_property
    def chart(self) -> Chart:
        """The chart that the command names. Raises NotRenderedError."""
        return self.workstation.chart(self.call.arguments[1], pulling_options(self.call))

    @cached_property
    def _own_values(self) -> dict[ReleaseName, dict[str, Any]]:
        """A cache for `_parse_own_values`."""
        return {}

    @cached_property
    def _variants(self) -> dict[tuple[str, ...], ChartRenderer]:
        """A cache for `with_arguments`."""
        return {(): self}

    def with_arguments(self, arguments: Sequence[str]) -> ChartRenderer:
        """Return the renderer of the command with these further flags at its end."""
        if (key := tuple(arguments)) not in self._variants:
            self._variants[key] = replace(self, call=with_flags(self.call, key))
        return self._variants[key]

    def render_revision(
        self, release: ReleaseName, number: int, base: ReleaseRevision | None, server: Release
    ) -> RenderedRevision:
        """Return the revision with this number, rendered.

        Raises RefusedError, UndecidedError or NotRenderedError.
        """
        reused = self._reused_layers(base)
        key = release, number, as_json(reused)
        if key not in self._results:
            try:
                with cleanup_on_signals():
                    self._results[key] = self._render(release, number, base, reused, server)
            except (RefusedError, UndecidedError) as error:
                self._results[key] = error
        result = self._results[key]
        if isinstance(result, Exception):
            raise result
        return result

    @cached_property
    def _stated_values(self) -> ValueSources:
        """The values that the command itself states."""
        options = setting_options(self.call)
        texts = []
        for assignment in self._flag_values("set-file"):
            key, _, path = assignment.partition("=")
            options.append(f"--set-file={key}={self.workstation.absolute(path)}")
            texts.append(self.workstation.file(path).content.decode(errors="replace").strip())
        files = tuple(map(self._read_values_file, self._flag_values("values")))
        return ValueSources(files=files, options=tuple(options), texts=tuple(texts))

    def _flag_values(self, flag: str) -> list[str]:
        """Return the values of a flag that may be repeated, and may have a comma-separated list."""
        return [part for text in self.call.flags.get(flag, ()) for part in text.split(",") if part]

    def _read_values_file(self, path: str) -> File:
        if path != "-":
            return self.workstation.file(path)
        if self.stdin is None:
            raise RenderError("values from standard input need a here-document")
        return File(self.stdin.encode())

    @cached_property
    def _stated_keys(self) -> set[str]:
        """The top-level keys of the command's own values. A few other words may be among them."""
        in_files = (
            first_mapping(file, file.repository_path or "values")
            for file in self._stated_values.files
        )
        return set(_TOP_KEY.findall(" ".join(self._stated_values.options))).union(*in_files)

    @property
    def _reuses_values(self) -> bool:
        """Whether the command reuses the release's values, which Helm also does if it gets none."""
        is_asked = self.call.is_set("reuse-values") or self.call.is_set("reset-then-reuse-values")
        return is_asked or not (self._stated_values.options or self._stated_keys)

    def forgets_values(self, base: ReleaseRevision | None) -> bool:
        """Return whether the upgrade drops top-level keys of the release's values, unasked.

        That happens if a command sets some values, but has no flag such as --reuse-values.
        """
        if (
            not isinstance(base, InstalledRevision)
            or self._reuses_values
            or self.call.is_set("reset-values")
        ):
            return False
        return not self._stated_keys.issuperset(base.values(with_defaults=False))

    def _reused_layers(self, base: ReleaseRevision | None) -> list[dict[str, Any]]:
        """Return the layers of values that the command takes from `base`, the strongest first.

        The first layer has the values that the user had given. With --reuse-values, a second has
        the defaults of the old chart too. The list is empty if nothing is reused.
        """
        if base is None or self.call.is_set("reset-values") or not self._reuses_values:
            return []
        if self.call.is_set("reuse-values"):
            return [base.values(with_defaults=False), base.values(with_defaults=True)]
        return [base.values(with_defaults=False)]

    def _render(
        self,
        release: ReleaseName,
        number: int,
        base: ReleaseRevision | None,
        reused: list[dict[str, Any]],
        server: Release,
    ) -> RenderedRevision:
        build = self._build(release, number, server)
        values = self._stated_values
        if reused:
            # Helm parses the command's own values alone, and then merges the reused ones into them.
            own_values = (
                self._parse_own_values(release, server) if values.options or values.files else {}
            )
            # The command's options are passed to helm as well, because the merged JSON would turn
            # their large numbers into floats. But a null, which the merge applies already, must not
            # remove a value a second time. In that case, they are only kept for masking secrets.
            if None in leaves(own_values):
                values = ValueSources(texts=tuple(values.secrets()))
            merged = as_json(reduce(coalesced, reused, own_values))
            has_old_defaults = len(reused) > 1
            values = replace(values, reused_json=merged, has_defaults=not has_old_defaults)
        build = _with_values(build, values, base)
        given = partial(self.given_values, release, base, server)
        return self._run_helm_template(
            build, release, base, given, looks_up=_calls_lookup(build.chart)
        )

    def _build(self, release: ReleaseName, number: int, server: Release) -> HelmBuild:
        """Return the description of a `helm template` run for the chart, still without values."""
        find_program("helm")
        chart = self.chart
        return HelmBuild(
            name=Name(CHART, release.namespace, release.name),
            source=Source(str(release)),
            chart=replace(chart, files=with_revision(chart.files, number)),
            release_name=release.name,
            namespace=release.namespace,
            kube_version=server,
            checks_schema=not self.call.is_set("skip-schema-validation"),
            may_have_variables=False,
            cluster_options=self._lookup_options if _calls_lookup(chart) else (),
        )

    def given_values(
        self, release: ReleaseName, base: ReleaseRevision | None, server: Release
    ) -> dict[str, Any]:
        """Return the values that the command states or reuses, even if the chart refuses them."""
        reused = self._reused_layers(base)
        own_values = self._parse_own_values(release, server)
        return coalesced(own_values, reused[0]) if reused else own_values

    def _parse_own_values(self, release: ReleaseName, server: Release) -> dict[str, Any]:
        """Return the command's own values, as Helm parses them."""
        if release not in self._own_values:
            build = _with_values(self._build(release, 1, server), self._stated_values, base=None)
            offline = replace(build, cluster_options=())
            downloads = self.workstation.downloads
            self._own_values[release] = values_as_parsed_by_helm(
                offline, downloads, with_chart=False
            )
        return self._own_values[release]

    @property
    def _lookup_options(self) -> tuple[str, ...]:
        """The options that let a chart's `lookup` read the live cluster; empty without one."""
        cluster_options = self.workstation.cluster_options
        if cluster_options is None:
            return ()
        # Helm 4 would also test who owns the objects today, which the script may have changed.
        skip_ownership_test = () if self.workstation.has_helm_3 else ("--take-ownership",)
        return "--dry-run=server", *skip_ownership_test, *cluster_options

    def _run_helm_template(
        self,
        build: HelmBuild,
        release: ReleaseName,
        base: ReleaseRevision | None,
        given: Callable[[], dict[str, Any]],
        *,
        looks_up: bool,
    ) -> RenderedRevision:
        """Run `helm template`, and return the result as a revision.

        `given` returns the user's values, and `looks_up` says whether the chart calls `lookup`. If
        helm fails, the real command is refused too, unless the reason may be a wrong `lookup`.
        """
        # `cluster_options` is empty unless helm may ask the live cluster. Without that, `lookup`
        # finds nothing, although it may find something in a real upgrade.
        lookup_is_blind = looks_up and not build.cluster_options and base is not None
        try:
            items = build.with_files().render(self.workstation.downloads)
        except RenderError as error:
            if not isinstance(error.__cause__, ProgramError):  # it is not helm that has failed
                raise
            if build.cluster_options and (
                match := UNKNOWN_KIND_PATTERN.search(str(error.__cause__))
            ):
                if base is not None:
                    raise UnknownKindError(match[1], match[2]) from None
                # An install may define the kind itself, so render without asking the cluster.
                offline = replace(build, cluster_options=())
                return self._run_helm_template(offline, release, base, given, looks_up=looks_up)
            helm_output = str(error.__cause__)  # only Helm's own words say what has failed
            if lookup_is_blind:
                why = f"{_NEEDS_CLUSTER}, and without them {error}"
                raise UndecidedError(
                    why,
                    DoubtCode.NOT_READ,
                    subject=Uncertainty.FAILED_RENDERING.of(release, helm_output),
                ) from None
            if looks_up and isinstance(base, RenderedRevision):  # `base` exists only in the script
                raise UndecidedError(
                    f"the chart cannot look up what the script has written, and {error}",
                    subject=Uncertainty.FAILED_RENDERING.of(release, helm_output),
                ) from None
            _, has_failed, why = str(error).partition("helm failed")
            problem = f"the chart cannot be rendered{why}" if has_failed else str(error)
            raise RefusedError(
                problem, subject=Objection.FAILED_RENDERING.of(helm_output)
            ) from None
        return RenderedRevision(
            release,
            RevisionContent(release, [item.value for item in items]),
            given,
            cache(
                partial(
                    values_as_parsed_by_helm, build, self.workstation.downloads, with_chart=True
                )
            ),
            doubts=((_NEEDS_CLUSTER, Uncertainty.CHART_LOOKUP.of()),) if lookup_is_blind else (),
            unchecked_schema=next((f"{release}: {item.gap.why}" for item in items if item.gap), ""),
            has_crds=any(map(_MAY_HOLD_CRDS.search, build.chart.files)),
            crds=DefinitionFiles(
                [
                    (path, file.content)
                    for path, file in build.chart.files.items()
                    if "crds/" in path
                ]
            ),
        )


def _calls_lookup(chart: Chart) -> bool:
    return any(LOOKUP.search(file.content) for file in chart.files.values())


def _with_values(build: HelmBuild, values: ValueSources, base: ReleaseRevision | None) -> HelmBuild:
    return replace(
        build,
        values_files=values.files,
        options=(*values.options, *_upgrade_options(base)),
        uses_default_values=values.has_defaults,
        reused_values=values.reused_json,
        secrets=frozenset(values.secrets()),
    )


def _upgrade_options(base: ReleaseRevision | None) -> Iterator[str]:
    """Yield the options that make `helm template` render an upgrade; none for an install."""
    if base is None:
        return
    yield "--is-upgrade"
    # The cluster must serve the custom kinds that the installed revision has. A chart can test for
    # them with `.Capabilities.APIVersions`.
    documents = base.content.documents if base.content else ()
    kinds = {(text_at(document, "apiVersion"), text_at(document, "kind")) for document in documents}
    for version, kind in sorted(kinds):
        if is_custom(version):
            yield f"--api-versions={version},{version}/{kind}"
