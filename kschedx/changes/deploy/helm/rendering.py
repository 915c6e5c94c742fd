"""Renders the chart of `helm install` or `helm upgrade` with the values that Helm would use.

Upstream: Helm pkg/cli/values/options.go (v4.2.0).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial, reduce
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property, replace
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.helm.flags import pulling_options, setting_options, with_flags
from kschedx.changes.deploy.helm.preflight import UNKNOWN_KIND, UnknownKindError
from kschedx.changes.deploy.helm.revisions import (
    Content,
    InstalledRevision,
    ReleaseName,
    ReleaseRevision,
    RenderedRevision,
)
from kschedx.changes.deploy.helm.values import Values, coalesced, leaves, printed_values
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.release import Release
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.builds import Name, as_json, first_mapping
from kschedx.model.repository.charts import Chart
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.problems import RenderError
from kschedx.model.repository.programs import ProgramError, find_program, stopped_by_signals
from kschedx.model.repository.tree import File
from kschedx.model.repository.workstation import Workstation
from kschedx.model.snapshot.files.unrendered import CHART
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.model.snapshot.snapshot import Source
from kschedx.replay.apiserver.errors import RefusedError

_REVISION: Final = lazy_compile(rb"(?<![\w)])(\$\w*)?(\.\w+)*\.Release\.Revision\b")
_LOOKUP: Final = lazy_compile(rb"\{\{[^}]*\blookup\s")
_MAY_HOLD_CRDS: Final = lazy_compile(r"(^|/)crds/|\.tgz$")
_TOP_KEY: Final = lazy_compile(r'[=,{]\s*"?([\w-]+)')
_NEEDS_CLUSTER: Final = "the chart looks up objects, which only the live cluster shows"


class ChartRenderer(Record, dict=True):
    """Renders the chart of one command, once for all simulations."""

    call: KubectlCall
    stdin: str | None
    workstation: Workstation

    @cached_property
    def _results(self) -> dict[object, RenderedRevision | Exception]:
        return {}

    @cached_property
    def _own_values(self) -> dict[ReleaseName, dict[str, Any]]:
        return {}

    @cached_property
    def _variants(self) -> dict[tuple[str, ...], ChartRenderer]:
        return {(): self}

    def with_arguments(self, arguments: Sequence[str]) -> ChartRenderer:
        """Return the renderer of the command with these further flags at its end."""
        if (key := tuple(arguments)) not in self._variants:
            self._variants[key] = replace(self, call=with_flags(self.call, key))
        return self._variants[key]

    def revision(
        self, release: ReleaseName, number: int, base: ReleaseRevision | None, server: Release
    ) -> RenderedRevision:
        """Return the new revision. Raises RefusedError, UndecidedError or NotRenderedError."""
        old = self._reused(base)
        if (key := (release, number, as_json(old))) not in self._results:
            try:
                with stopped_by_signals():
                    self._results[key] = self._render(release, number, base, old, server)
            except (RefusedError, UndecidedError) as error:
                self._results[key] = error
        if isinstance(result := self._results[key], Exception):
            raise result
        return result

    @cached_property
    def _given(self) -> Values:
        """The values that the command itself states."""
        options = setting_options(self.call)
        texts = []
        for key, _, path in (each.partition("=") for each in self._listed("set-file")):
            options.append(f"--set-file={key}={self.workstation.absolute(path)}")
            texts.append(self.workstation.file(path).content.decode(errors="replace").strip())
        files = tuple(map(self._file, self._listed("values")))
        return Values(files=files, options=tuple(options), texts=tuple(texts))

    def _listed(self, flag: str) -> list[str]:
        return [part for text in self.call.flags.get(flag, ()) for part in text.split(",") if part]

    def _file(self, path: str) -> File:
        if path != "-":
            return self.workstation.file(path)
        if self.stdin is None:
            raise RenderError("values from standard input need a here-document")
        return File(self.stdin.encode())

    @cached_property
    def _given_keys(self) -> set[str]:
        """The keys at the top of the command's own values, and some other words of its options."""
        in_files = (first_mapping(file, file.origin or "values") for file in self._given.files)
        return set(_TOP_KEY.findall(" ".join(self._given.options))).union(*in_files)

    @property
    def _reuses(self) -> bool:
        is_asked = self.call.is_set("reuse-values") or self.call.is_set("reset-then-reuse-values")
        return is_asked or not (self._given.options or self._given_keys)

    def forgets_values(self, base: ReleaseRevision | None) -> bool:
        """Return whether values of the installed release are dropped, although nobody said so."""
        if (
            not isinstance(base, InstalledRevision)
            or self._reuses
            or self.call.is_set("reset-values")
        ):
            return False
        return not self._given_keys.issuperset(base.values(with_defaults=False))

    def _reused(self, base: ReleaseRevision | None) -> list[dict[str, Any]]:
        """Return the layers of values that the command takes from the revision before it."""
        if base is None or self.call.is_set("reset-values") or not self._reuses:
            return []
        layers = (False, True) if self.call.is_set("reuse-values") else (False,)
        return [base.values(with_defaults=each) for each in layers]

    def _render(
        self,
        release: ReleaseName,
        number: int,
        base: ReleaseRevision | None,
        old: list[dict[str, Any]],
        server: Release,
    ) -> RenderedRevision:
        build = self._build(release, number, server)
        values = self._given
        parsed = partial(self._parsed, release, server)
        if old:
            # Helm parses the new values alone, and then merges. The options stay on top, as JSON
            # would turn their large numbers into floats, but they must not cancel a value twice.
            new = parsed() if values.options or values.files else {}
            values = Values(texts=tuple(values.secrets())) if None in leaves(new) else values
            stored = as_json(reduce(coalesced, old, new))
            values = replace(values, stored=stored, has_defaults=not old[1:])
        build = _with_values(build, values, base)
        given = partial(self.given_values, release, base, server)
        return self._revision_of(build, release, base, given, looks_up=_looks_up(build.chart))

    def _build(self, release: ReleaseName, number: int, server: Release) -> HelmBuild:
        find_program("helm")
        chart = self.workstation.chart(self.call.arguments[1], pulling_options(self.call))
        return HelmBuild(
            name=Name(CHART, release.namespace, release.name),
            source=Source(str(release)),
            chart=_with_revision(chart, number),
            release=release.name,
            namespace=release.namespace,
            server=server,
            checks_schema=not self.call.is_set("skip-schema-validation"),
            cluster_options=self._lookup_options if _looks_up(chart) else (),
        )

    def given_values(
        self, release: ReleaseName, base: ReleaseRevision | None, server: Release
    ) -> dict[str, Any]:
        """Return the values that the command states or reuses, even if the chart refuses them."""
        return reduce(coalesced, self._reused(base)[:1], self._parsed(release, server))

    def _parsed(self, release: ReleaseName, server: Release) -> dict[str, Any]:
        """Return the command's own values, as Helm parses them."""
        if release not in self._own_values:
            build = _with_values(self._build(release, 1, server), self._given, None)
            alone = replace(build, cluster_options=())
            downloads = self.workstation.downloads
            self._own_values[release] = printed_values(alone, downloads, with_chart=False)
        return self._own_values[release]

    @property
    def _lookup_options(self) -> tuple[str, ...]:
        """The options with which helm reads the objects that a chart looks up. It writes none."""
        if (live := self.workstation.cluster_options) is None:
            return ()
        # Helm 4 would also test who owns the objects today, which the script may have changed.
        adopting = () if self.workstation.has_helm_3 else ("--take-ownership",)
        return "--dry-run=server", *adopting, *live

    def _revision_of(
        self,
        build: HelmBuild,
        release: ReleaseName,
        base: ReleaseRevision | None,
        given: Callable[[], dict[str, Any]],
        *,
        looks_up: bool,
    ) -> RenderedRevision:
        is_blind = looks_up and not build.cluster_options and base is not None
        try:
            items = build.with_files().render(self.workstation.downloads)
        except RenderError as error:
            if not isinstance(error.__cause__, ProgramError):
                raise
            if build.cluster_options and (found := UNKNOWN_KIND.search(str(error.__cause__))):
                if base is not None:
                    raise UnknownKindError(found[1], found[2]) from None
                offline = replace(build, cluster_options=())  # an install may bring the kind
                return self._revision_of(offline, release, base, given, looks_up=looks_up)
            if is_blind:
                why = f"{_NEEDS_CLUSTER}, and without them {error}"
                raise UndecidedError(why, DoubtCode.NOT_READ) from None
            if looks_up and isinstance(base, RenderedRevision):
                raise UndecidedError(
                    f"the chart cannot look up what the script has written, and {error}"
                ) from None
            _, has_failed, why = str(error).partition("helm failed")
            problem = f"the chart cannot be rendered{why}" if has_failed else str(error)
            raise RefusedError(problem) from None
        return RenderedRevision(
            release,
            Content(release, [item.value for item in items]),
            given,
            cache(partial(printed_values, build, self.workstation.downloads, with_chart=True)),
            doubts=(_NEEDS_CLUSTER,) if is_blind else (),
            has_crds=any(map(_MAY_HOLD_CRDS.search, build.chart.files)),
        )


def _looks_up(chart: Chart) -> bool:
    return any(_LOOKUP.search(file.content) for file in chart.files.values())


def _with_values(build: HelmBuild, values: Values, base: ReleaseRevision | None) -> HelmBuild:
    return replace(
        build,
        values=values.files,
        options=(*values.options, *_as_upgrade_of(base)),
        has_defaults=values.has_defaults,
        reused_values=values.stored,
        secrets=frozenset(values.secrets()),
    )


def _with_revision(chart: Chart, number: int) -> Chart:
    """Put the revision into the templates, as for `helm template` it is always 1."""
    numbered = {
        path: replace(file, content=_REVISION.sub(b"%d" % number, file.content))
        for path, file in chart.files.items()
        if b".Release.Revision" in file.content
    }
    return replace(chart, files={**chart.files, **numbered})


def _as_upgrade_of(base: ReleaseRevision | None) -> Iterator[str]:
    """Yield the options for an upgrade. The cluster serves the custom kinds of the release."""
    if base is None:
        return
    yield "--is-upgrade"
    documents = base.content.documents if base.content else ()
    for version, kind in sorted(
        {(text_at(each, "apiVersion"), text_at(each, "kind")) for each in documents}
    ):
        if is_custom(version):
            yield f"--api-versions={version},{version}/{kind}"
