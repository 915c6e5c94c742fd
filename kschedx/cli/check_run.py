"""Reads the manifests and the cluster of `kschedx check`, and gets the answer."""

import os
import sys
from collections.abc import Sequence
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from kschedx.answers.check import check
from kschedx.answers.setup import Setup
from kschedx.answers.uncertain_errors import UNDEPLOYED, for_any_number_of_nodes, with_warnings
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import OnProgress, join_names, printable
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.cli.live_cluster import LiveCluster
from kschedx.cli.options import AskingOptions, AutoscalerOptions, Display, RenderingOptions, Sources
from kschedx.cli.progress import progress_bar
from kschedx.cli.reading import max_bytes, read, reading_bar, stated_release
from kschedx.findings.assumed_cluster import assumed_cluster
from kschedx.findings.findings import Finding
from kschedx.findings.rules import RULE_OF_TOPIC
from kschedx.findings.settings import CheckSettings
from kschedx.model.api.release import Release
from kschedx.model.cluster.printed_commands import check_output_of
from kschedx.model.ecosystem.repository_tools import DEPENDENCY_FOLDERS
from kschedx.model.snapshot.files.manifests import Manifests, manifest_documents, manifests_of
from kschedx.model.snapshot.files.sources import STDIN_NAME, Document, documents
from kschedx.model.snapshot.files.unrendered import (
    hidden_manifest_folders,
    marker_files,
    needs_rendering,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.check import CheckReport
from kschedx.replay.apiserver.api_versions import not_served

if TYPE_CHECKING:
    from kschedx.answers.repository_patch import RepositoryPatch

_MAX_REASONS: Final = 3


class CheckRun(Record, dict=True):
    """One run of `check`, with its options. Its methods raise KschedxError for bad input."""

    paths: Sequence[str]
    sources: Sources
    display: Display
    autoscaler: AutoscalerOptions
    settings: CheckSettings
    accepted: Sequence[Finding]
    assumed_nodes: int
    """The number of nodes with --no-cluster; 0 if a cluster is read."""
    guesses_nodes: bool
    """Whether that number is the default, and not the user's."""
    namespace: str | None
    base: Sequence[str]
    prune: bool | None
    server_side: bool | None
    allow_empty: bool
    skips_others: bool
    stdin_as: str | None
    options: Sequence[str]
    """The options that a suggested command repeats."""
    asking: AskingOptions

    @property
    def snapshot(self) -> Snapshot | None:
        return None if self.assumed_nodes else self._cluster[0]

    @property
    def source(self) -> str:
        return "" if self.assumed_nodes else self._cluster[1].source

    def answer(self, rendering: RenderingOptions) -> "tuple[CheckReport, RepositoryPatch | None]":
        """Return the report, and with --diff the patch."""
        try:
            report, patch = self._answer(rendering)
        except KschedxError as error:
            if error.code in ("empty-folder", "nothing-to-check") and self._hidden_folders:
                names = join_names(self._hidden_folders)
                error.hint = printable(f"a hidden folder is read only if you name it: {names}")
            raise
        # With a base, each changed file of a hidden folder is a finding.
        hidden = self._hidden_folders if rendering.base_ref is None else []
        if names := join_names(sorted({*self._dependencies, *hidden})):
            note = printable(f"the files in {names} are checked only if named or included")
            report = replace(report, limits=(*report.limits, note), notes=(*report.notes, note))
        return replace(report, excluded=self.settings.exclusions.patterns), patch

    def _answer(self, rendering: RenderingOptions) -> "tuple[CheckReport, RepositoryPatch | None]":
        later = (*(self.sources.filenames or ()), *(self.sources.with_files or ()))
        limit = max_bytes(self.sources)
        base = None
        with reading_bar([*self.paths, *self.base], self.display, later) as on_read:
            read_all = partial(
                manifest_documents, max_bytes=limit, on_read=on_read, is_excluded=self._is_skipped
            )
            found = list(read_all(self.paths, allow_empty=self.allow_empty))
            manifests = None if self._is_repository(found, rendering) else self._plain(found)
            if manifests is not None and self._is_for_several_clusters(manifests):
                manifests = None
            if manifests is not None:
                manifests = manifests.with_stdin_as(self.stdin_as) if self.stdin_as else manifests
                self._require_manifests([manifests])
            if self.base:
                base = self._plain(list(read_all(self.base, is_excluded=self._is_excluded_in_base)))
        change = ManifestChange(manifests or Manifests(), base, self.prune, self.server_side)
        if manifests is None:
            from kschedx.model.repository.programs import stopped_by_signals

            with stopped_by_signals():
                return self._repository_answer(found, change, rendering)
        cluster = self._cluster_for(change)
        with self._progress("checking"):
            return self._check(change, cluster), None

    def _progress(self, doing: str) -> AbstractContextManager[OnProgress]:
        return progress_bar(sys.stderr, doing, quiet=self.display.quiet, in_logs=True)

    def _is_excluded(self, path: Path | str) -> bool:
        return self.settings.exclusions.covers(path)

    @cached_property
    def _dependencies(self) -> set[str]:
        """The folders of package managers that were passed over so far."""
        return set()

    @cached_property
    def _hidden_folders(self) -> list[str]:
        """The hidden folders with workloads of which the user has named nothing."""
        named = [Path(path).absolute() for path in self.paths]
        return [
            folder
            for path in self.paths
            for folder in hidden_manifest_folders(path, self._is_excluded)
            if not any(each.is_relative_to(Path(folder).absolute()) for each in named)
        ]

    def _is_skipped(self, path: Path) -> bool:
        is_excluded = self._is_excluded(path)
        if is_dependency := path.name in DEPENDENCY_FOLDERS and not is_excluded:
            self._dependencies.update({str(path)}.difference(map(os.path.normpath, self.paths)))
        return is_excluded or is_dependency

    def _is_excluded_in_base(self, path: Path) -> bool:
        """Return whether the file or its counterpart is excluded, which is then not deleted."""
        inner = [path.relative_to(base) for base in self.base if path.is_relative_to(base)]
        counterparts = (Path(own, each) for own in self.paths for each in inner)
        return path.name in DEPENDENCY_FOLDERS or any(map(self._is_excluded, (path, *counterparts)))

    def _is_repository(self, found: Sequence[Document], rendering: RenderingOptions) -> bool:
        if rendering.needs_repository:
            return True
        # A pre-commit hook names single files, and skips those that are not plain manifests.
        own = (d for d in found if d.name != STDIN_NAME and (d.discovered or not self.skips_others))
        if RULE_OF_TOPIC[RiskTopic.NOT_RENDERED].code in self.settings.disabled:
            return False
        marked = (path for folder in self.paths for path in marker_files(folder, lambda _: False))
        return any(map(needs_rendering, own)) or not all(map(self._is_excluded, marked))

    def _is_for_several_clusters(self, manifests: Manifests) -> bool:
        """Return whether plain folders are to be checked separately, as a repository's are."""
        return manifests.has_rival_folders and bool(self.assumed_nodes) and not self.base

    def _plain(self, found: Sequence[Document]) -> Manifests:
        return manifests_of(
            found, self._namespace, skip_others=self.skips_others, keeps_malformed=True
        )

    def _repository_answer(
        self, found: Sequence[Document], given: ManifestChange, rendering: RenderingOptions
    ) -> "tuple[CheckReport, RepositoryPatch | None]":
        from kschedx.answers.check_repository import RenderedRepository, RepositoryQuestion
        from kschedx.model.repository.repository import Repository, RepositoryOptions

        values = [document for path in rendering.values or () for document in documents(path)]
        options = RepositoryOptions(
            rendering.base_ref,
            rendering.download,
            values,
            rendering.set or (),
            rendering.release or "",
            self.settings.exclusions,
        )
        question = RepositoryQuestion(
            Repository(self.paths, found, options),
            self._namespace,
            stated_release(self.sources) if self.assumed_nodes else self._cluster[1].server,
            as_one=bool(self.base) or not self.assumed_nodes,
            given=given,
            destination=rendering.destination,
            skips_others=self.skips_others,
            stdin_as=self.stdin_as,
        )
        with self._progress("rendering") as on_progress:
            rendered = RenderedRepository(question, on_progress=on_progress)
        if rendering.base_ref is None and not self.allow_empty:
            self._require_manifests(rendered.manifests)
        with self._progress("checking") as on_progress:
            reports: list[CheckReport] = []
            for cluster, change in zip(rendered.clusters, rendered.changes, strict=True):
                on_progress("clusters", len(reports), len(rendered.changes))
                is_idle = partial(rendered.is_undeployed, cluster)
                reports.append(
                    with_warnings(self._check(change), self.settings, is_idle, UNDEPLOYED)
                )
            report = rendered.report(reports)
            if not rendering.diff:
                return report, None
            from kschedx.answers.repository_patch import repository_patch

            return report, repository_patch(rendered, reports, partial(self._check, asks=False))

    def _check(
        self,
        change: ManifestChange,
        cluster: tuple[Snapshot, Setup] | None = None,
        *,
        asks: bool = True,
    ) -> CheckReport:
        snapshot, setup = cluster or self._cluster_for(change, quiet=True)
        if asks and self.asking != AskingOptions():
            from kschedx.answers.written_objects import writes_of_manifests

            find_writes = partial(writes_of_manifests, change=change, setup=setup)
            snapshot = self._live.ask(
                self.asking, snapshot, find_writes, self.display._replace(quiet=True)
            )
        report = check(snapshot, change, setup, self.settings, self.accepted)
        if not self.guesses_nodes:
            return report

        def check_with(nodes: int) -> CheckReport:
            snapshot, setup = self._cluster_for(change, nodes, quiet=True)
            return check(snapshot, change, setup, with_fixes=False)

        return for_any_number_of_nodes(report, change, self.settings, check_with)

    @cached_property
    def _live(self) -> LiveCluster:
        return LiveCluster(self.sources)

    @property
    def _namespace(self) -> str:
        return self.namespace or (not self.assumed_nodes and self._live.namespace) or "default"

    @cached_property
    def _cluster(self) -> tuple[Snapshot, Setup]:
        return read(
            self.sources,
            self.display,
            self.autoscaler,
            namespace=self._namespace,
            live=self._live,
            writes=True,
        )

    def _cluster_for(
        self, change: ManifestChange, nodes: int = 0, *, quiet: bool = False
    ) -> tuple[Snapshot, Setup]:
        if not self.assumed_nodes:
            return self._cluster
        display = self.display._replace(quiet=True, verbose=False) if quiet else self.display
        assumed = assumed_cluster(change, nodes or self.assumed_nodes)
        return read(
            self.sources, display, self.autoscaler, namespace=self._namespace, assumed=assumed
        )

    def _require_manifests(self, inputs: Sequence[Manifests]) -> None:
        """Raise KschedxError if there is nothing to check, so that a mistyped path does not pass.

        --allow-empty accepts that, unless a folder is not rendered.
        """
        if not all(manifests.nothing_to_check for manifests in inputs):
            return
        if unrendered := [item for manifests in inputs for item in manifests.unrendered]:
            first, *others = unrendered
            problem = f"{first.folder} is a {first.tool}, which must be rendered first"
            command = check_output_of(first.arguments, self.options)
            hint = f"for example: {command}" if others else command
            if first.why:
                problem = f"{first.tool} {first.folder} is not rendered: {first.why}"
                problem = problem if first.arguments else f"{first.source}: {problem}"
                problem += f" ({len(others)} more failed too)" if others else ""
            elif others:
                problem = f"{join_names([i.folder for i in unrendered])} must be rendered first"
            hint = printable(hint) if first.arguments else first.hint
            raise KschedxError("not-rendered", printable(problem), hint=hint or None)
        if not self.allow_empty:
            notes, hint = self._why_empty(inputs)
            problem = f"{join_names(self.paths)}: no workload to check{notes}"
            raise KschedxError("nothing-to-check", printable(problem), hint=printable(hint))

    def _why_empty(self, inputs: Sequence[Manifests]) -> tuple[str, str]:
        """Return what was left out in parentheses, and a hint."""
        custom = [item for each in inputs for item in each.custom if item.makes_pods]
        notes = "".join(dict.fromkeys(f" ({note})" for each in inputs for note in each.skipped))
        hint = "--allow-empty accepts manifests without workloads"
        if custom:
            notes = f" (not checked: {join_names(list(map(str, custom)))})"
        documents = (item for each in inputs for item in each.documents.values())
        refusals = (not_served(each.api_version, each.kind, Release()) for each in documents)
        if meant := next((each for each in refusals if each and each.remedy), None):
            notes = f" ({meant.why})"
            hint = meant.remedy.action if meant.remedy else ""
        if unread := [item for each in inputs for item in each.unread]:
            notes = f" ({'; '.join(dict.fromkeys(item.why for item in unread[:_MAX_REASONS]))})"
            hint = f"--allow-empty lists what is not checked, such as {unread[0].source}"
        renderers = (*(item.renderer for item in custom), *(item.arguments for item in unread))
        if renderer := next(filter(None, renderers), None):
            hint = f"render it first: {check_output_of(renderer, self.options)}"
        return notes, hint
