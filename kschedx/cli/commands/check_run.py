"""Reads the manifests and the cluster for `kschedx check`, and runs the check.

Plain manifests are checked directly. Input with kustomizations, Helm charts or objects of Flux or
Argo CD is treated as a *repository*: it is rendered first, and may describe several clusters, which
are checked separately. With --no-cluster, an *assumed* cluster stands in for a real one. The *base*
is the version of the manifests that was applied last.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from contextlib import AbstractContextManager
from functools import cached_property, partial
from pathlib import Path
from typing import Final

from kschedx.answers.manifests.check import check_cluster
from kschedx.answers.manifests.check_result import CheckResult
from kschedx.answers.manifests.uncertain_errors import (
    UNDEPLOYED_NOTE,
    downgrade_node_shortage_errors,
    downgrade_uncertain_errors,
)
from kschedx.answers.question.setup import Setup
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, join_names, printable
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.cli.arguments.options import (
    AutoscalerOptions,
    Display,
    RenderingOptions,
    ServerQueryOptions,
    Sources,
)
from kschedx.cli.printing.progress import progress_bar
from kschedx.cli.sources.live_cluster import LiveCluster
from kschedx.cli.sources.needs import Needs
from kschedx.cli.sources.reading import (
    file_progress_bar,
    max_bytes,
    read_cluster_and_setup,
    read_definitions,
    release_from_options,
    release_of_cluster,
)
from kschedx.cli.sources.required_input import RequiredInput
from kschedx.findings.assumed_cluster import assumed_cluster
from kschedx.findings.findings import Finding
from kschedx.findings.rules import RULE_OF_TOPIC
from kschedx.findings.settings import CheckSettings
from kschedx.input.files.manifests import Manifests, manifest_documents, manifests_of
from kschedx.input.files.named_files import unread_named_files
from kschedx.input.files.sources import STDIN_NAME, Document, load_documents
from kschedx.input.files.unrendered import (
    Unrendered,
    hidden_manifest_folders,
    marker_files,
    needs_rendering,
)
from kschedx.model.api.release import Release
from kschedx.model.cluster.wording.printed_commands import pipe_into_check_command
from kschedx.model.ecosystem.repository_tools import DEPENDENCY_FOLDERS
from kschedx.model.snapshot.definition_files import DefinitionFiles
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.validation.api_versions import refusal_if_not_served
lazy from kschedx.answers.any_change.written_objects import writes_of_manifests
lazy from kschedx.answers.manifests.audit import MAX_FIXED_PROBLEMS, audit_cluster
lazy from kschedx.answers.manifests.check_repository import RenderedRepository, RepositoryQuestion
lazy from kschedx.answers.manifests.repository_patch import RepositoryPatch, repository_patch
lazy from kschedx.changes.detection.audit.scope import AuditScope
lazy from kschedx.findings.gitops_objects import gitops_findings
lazy from kschedx.input.repository.programs import cleanup_on_signals
lazy from kschedx.input.repository.repository import Base, Repository, RepositoryOptions

_MAX_REASONS: Final = 3
"""The most skipped objects or files whose reasons an error message lists."""


class CheckRun(Record, dict=True):
    """One run of `check`, with its options. Its methods raise KschedxError for bad input."""

    paths: Sequence[str]
    sources: Sources
    display: Display
    autoscaler: AutoscalerOptions
    settings: CheckSettings
    accepted: Sequence[Finding]
    """The findings in the baseline file, which are not reported again."""
    assumed_pool_size: int
    """The number of nodes with --no-cluster; 0 if a cluster is read."""
    guesses_nodes: bool
    """Whether `assumed_pool_size` is only the default, because the user gave no --nodes."""
    namespace: str | None
    base: Sequence[str]
    """The paths given with --base."""
    base_revision: Base | None
    """The revision of --base-ref."""
    prune: bool | None
    server_side: bool | None
    allow_empty: bool
    skips_others: bool
    """Whether --skip-other-files is set."""
    stdin_as: str | None
    """The value of --stdin-filename."""
    options: Sequence[str]
    """The user's options, to be repeated in the commands that an error or a finding suggests."""
    asking: ServerQueryOptions
    """What the live cluster may be asked: the options --dry-run=server and --read-keys."""
    with_fixes: bool = True
    """Whether to search for the fixes of findings in manifests."""

    @property
    def snapshot(self) -> Snapshot | None:
        """The cluster that was read; None with --no-cluster."""
        if self.assumed_pool_size:
            return None
        snapshot, _ = self._cluster
        return snapshot

    @property
    def source(self) -> str:
        """The context or the files that the cluster was read from; empty with --no-cluster."""
        return "" if self.assumed_pool_size else self._setup.source

    @property
    def _setup(self) -> Setup:
        _, setup = self._cluster
        return setup

    def with_settings(self, settings: CheckSettings, accepted: Sequence[Finding]) -> CheckRun:
        """Return the run with other settings. It reads nothing again that may come from a pipe."""
        run = replace(self, settings=settings, accepted=accepted)
        read_once = vars(self).keys() & {"_live", "_cluster", "_values_files"}
        vars(run).update((name, vars(self)[name]) for name in read_once)
        return run

    def rendered_and_checked(
        self, rendering: RenderingOptions
    ) -> tuple[RenderedRepository, CheckResult]:
        """Check the input as a repository, and return its rendering with the result."""
        files = manifest_documents(
            self.paths, max_bytes(self.sources), allow_empty=True, is_excluded=self._is_skipped
        )
        change = ManifestChange(Manifests(), None, self.prune, self.server_side)
        with cleanup_on_signals():
            rendered = self._render(list(files), change, rendering)
            with self._progress("checking") as on_progress:
                return rendered, rendered.merge_results(self._check_clusters(rendered, on_progress))

    def answer(self, rendering: RenderingOptions) -> tuple[CheckResult, RepositoryPatch | None]:
        """Return what was found, and the patch with the fixes, which is None without --diff."""
        try:
            result, patch = self._read_and_check(rendering)
        except KschedxError as error:
            if error.code in ("empty-folder", "nothing-to-check") and self._hidden_folders:
                names = join_names(self._hidden_folders)
                error.hint = printable(f"a hidden folder is read only if you name it: {names}")
            raise
        # Tell the user which folders were passed over. With --base-ref, they need no such note,
        # because each of their changed files is a finding.
        has_base = rendering.base_ref is not None
        folders = () if has_base else {*self._skipped_dependency_folders, *self._hidden_folders}
        if names := join_names(sorted(folders)):
            note = printable(f"the files in {names} are checked only if named or included")
            result = replace(result, notes=result.notes.with_limit(note))
        return result, patch

    def audit(self, *, is_short: bool, with_fixes: bool) -> CheckResult:
        """Check the cluster's own workloads. If `is_short`, only the worst problems get a fix."""
        snapshot, setup = self._cluster
        max_fixed = MAX_FIXED_PROBLEMS if is_short else None
        with self._progress("checking"):
            return audit_cluster(
                snapshot,
                AuditScope(self.namespace),
                setup,
                self.settings,
                self.accepted,
                max_fixed_problems=max_fixed if with_fixes else 0,
            )

    def _read_and_check(
        self, rendering: RenderingOptions
    ) -> tuple[CheckResult, RepositoryPatch | None]:
        cluster_files = (*(self.sources.filenames or ()), *(self.sources.with_files or ()))
        limit = max_bytes(self.sources)
        base = None
        with file_progress_bar([*self.paths, *self.base], self.display, cluster_files) as on_read:
            read_all = partial(
                manifest_documents, max_bytes=limit, on_read=on_read, is_excluded=self._is_skipped
            )
            files = list(read_all(self.paths, allow_empty=self.allow_empty))
            manifests = self._parse_unless_repository(files, rendering)
            if self.base:
                base_files = list(read_all(self.base, is_excluded=self._is_excluded_in_base))
                base = self._parse_manifests(base_files)
        change = ManifestChange(manifests or Manifests(), base, self.prune, self.server_side)
        if manifests is None:
            # Rendering starts programs such as helm, which must not outlive kschedx.
            with cleanup_on_signals():
                return self._check_repository(files, change, rendering)
        if not change.keeps_part_of_base:
            self._require_manifests([manifests])
        cluster = self._cluster_for(change)
        with self._progress("checking"):
            return self._check(change, cluster), None

    def _parse_unless_repository(
        self, files: Sequence[Document], rendering: RenderingOptions
    ) -> Manifests | None:
        """Return the plain manifests in the files; None if they must be checked as a repository."""
        if self._is_repository(files, rendering):
            return None
        manifests = self._parse_manifests(files)
        if self._is_for_several_clusters(manifests):
            return None
        if self.skips_others:
            unread = unread_named_files(files, [manifests], skips_others=True)
            manifests = replace(manifests, skipped_inputs=(*manifests.skipped_inputs, *unread))
        if self.stdin_as:
            manifests = manifests.with_stdin_as(self.stdin_as)
        return manifests

    def _progress(self, doing: str) -> AbstractContextManager[OnProgress]:
        return progress_bar(sys.stderr, doing, quiet=self.display.quiet, in_logs=True)

    def _is_excluded(self, path: Path | str) -> bool:
        return self.settings.exclusions.covers(path)

    @cached_property
    def _skipped_dependency_folders(self) -> set[str]:
        """The folders such as node_modules that were passed over. `_is_skipped` fills this set."""
        return set()

    @cached_property
    def _hidden_folders(self) -> list[str]:
        """The hidden folders that have workloads, unless the user has named a path in them."""
        named_paths = [Path(path).absolute() for path in self.paths]
        folders = []
        for path in self.paths:
            for folder in hidden_manifest_folders(path, self._is_excluded):
                absolute_folder = Path(folder).absolute()
                if not any(named.is_relative_to(absolute_folder) for named in named_paths):
                    folders.append(folder)
        return folders

    def _is_skipped(self, path: Path) -> bool:
        """Return whether to skip a file or folder, and record a package manager's folder."""
        if self._is_excluded(path):
            return True
        if path.name not in DEPENDENCY_FOLDERS or not path.is_dir():
            return False
        is_named_by_user = str(path) in map(os.path.normpath, self.paths)
        if not is_named_by_user:
            self._skipped_dependency_folders.add(str(path))
        return True

    def _is_excluded_in_base(self, path: Path) -> bool:
        """Return whether to skip a path below --base.

        It is also skipped if its counterpart among the new manifests is excluded. Its objects would
        otherwise be only in the base, and would count as deleted.
        """
        relative_paths = [path.relative_to(base) for base in self.base if path.is_relative_to(base)]
        counterparts = (Path(root, relative) for root in self.paths for relative in relative_paths)
        return path.name in DEPENDENCY_FOLDERS or any(map(self._is_excluded, (path, *counterparts)))

    def _is_repository(self, files: Sequence[Document], rendering: RenderingOptions) -> bool:
        """Return whether the input has to be rendered before it can be checked."""
        if rendering.needs_repository:
            return True
        # Disabling the rule about unrendered charts also turns off the rendering.
        if RULE_OF_TOPIC[RiskTopic.NOT_RENDERED].code in self.settings.disabled_rules:
            return False
        for file in files:
            # A pre-commit hook names single files, and skips those that are not plain manifests.
            # A file `is_from_folder_or_archive` if it was found in a folder, and not named by
            # the user.
            may_be_skipped = self.skips_others and not file.is_from_folder_or_archive
            if file.name != STDIN_NAME and not may_be_skipped and needs_rendering(file):
                return True
        # A marker file, such as Chart.yaml or kustomization.yaml, may also be in a hidden folder.
        markers = (path for folder in self.paths for path in marker_files(folder, lambda _: False))
        return not all(map(self._is_excluded, markers))

    def _is_for_several_clusters(self, manifests: Manifests) -> bool:
        """Return whether plain folders are to be checked separately, as in a repository.

        Two folders that define the same object differently are taken for two environments.
        """
        return manifests.has_conflicting_folders and bool(self.assumed_pool_size) and not self.base

    def _parse_manifests(self, files: Sequence[Document]) -> Manifests:
        return manifests_of(
            files, self._namespace, skip_others=self.skips_others, keeps_malformed=True
        )

    def _check_repository(
        self, files: Sequence[Document], given: ManifestChange, rendering: RenderingOptions
    ) -> tuple[CheckResult, RepositoryPatch | None]:
        """Render the repository, check each of its clusters, and merge the results.

        `given` holds the options of the change, such as --prune, and the manifests from --base.
        """
        rendered = self._render(files, given, rendering)
        if rendering.base_ref is None and not self.allow_empty:
            self._require_manifests(rendered.manifests)
        with self._progress("checking") as on_progress:
            results = self._check_clusters(rendered, on_progress)
            merged = rendered.merge_results(results)
            if not rendering.diff:
                return merged, None
            return merged, repository_patch(rendered, results, partial(self._check, asks=False))

    @cached_property
    def _values_files(self) -> dict[str, list[Document]]:
        """The files of --values, by their paths. `_render` fills this."""
        return {}

    def _render(
        self, files: Sequence[Document], given: ManifestChange, rendering: RenderingOptions
    ) -> RenderedRepository:
        nearby = DefinitionFiles([(file.name, file.content) for file in files])
        self._definitions["nearby_definitions"] = nearby
        values: list[Document] = []
        for path in rendering.values or ():
            if path not in self._values_files:
                self._values_files[path] = list(load_documents(path))
            values += self._values_files[path]
        options = RepositoryOptions(
            self.base_revision,
            rendering.download,
            values,
            rendering.set or (),
            rendering.release or "",
            self.settings.exclusions,
            (*self.settings.local_sources, *(rendering.local_source or ())),
        )
        question = RepositoryQuestion(
            Repository(self.paths, files, options),
            self._namespace,
            self._server_release,
            is_one_cluster=bool(self.base) or not self.assumed_pool_size,
            change_template=given,
            destination=rendering.destination,
            skips_others=self.skips_others,
            stdin_as=self.stdin_as,
        )
        with self._progress("rendering") as on_progress:
            return RenderedRepository(question, on_progress=on_progress)

    def _check_clusters(
        self, rendered: RenderedRepository, on_progress: OnProgress
    ) -> list[CheckResult]:
        results: list[CheckResult] = []
        for cluster, change in zip(rendered.clusters, rendered.changes, strict=True):
            on_progress("clusters", len(results), len(rendered.changes))
            is_undeployed = partial(rendered.is_undeployed, cluster)
            results.append(
                downgrade_uncertain_errors(
                    self._check(change), self.settings, is_undeployed, UNDEPLOYED_NOTE
                )
            )
        return results

    def _check(
        self,
        change: ManifestChange,
        cluster: tuple[Snapshot, Setup] | None = None,
        *,
        asks: bool = True,
    ) -> CheckResult:
        """Check one change. `cluster` is the cluster to use, if the caller already has it.

        If `asks` is false, the live cluster is not asked about the change, whatever the options
        say.
        """
        snapshot, setup = cluster or self._cluster_for(change, quiet=True)
        if asks and self.asking.asks_anything:
            find_writes = partial(writes_of_manifests, change=change, setup=setup)
            snapshot = self._live.add_server_answers(
                self.asking, snapshot, find_writes, self.display._replace(quiet=True)
            )
        result = check_cluster(
            snapshot, change, setup, self.settings, self.accepted, with_fixes=self.with_fixes
        )
        if not self.guesses_nodes:
            return result

        # The number of nodes is only a guess, so see whether an error goes away with more of them.
        def check_with(nodes: int) -> CheckResult:
            snapshot, setup = self._cluster_for(change, nodes, quiet=True)
            return check_cluster(snapshot, change, setup, with_fixes=False)

        return downgrade_node_shortage_errors(result, change, self.settings, check_with)

    @cached_property
    def _live(self) -> LiveCluster:
        return LiveCluster(self.sources)

    @property
    def _namespace(self) -> str:
        """The namespace for objects that state none: that of -n or of the context, or "default"."""
        if self.namespace:
            return self.namespace
        context_namespace = None if self.assumed_pool_size else self._live.namespace
        return context_namespace or "default"

    @cached_property
    def _named_namespaces(self) -> list[str]:
        """The namespaces of the manifests. `_cluster_for` fills this before the cluster is read."""
        return []

    @property
    def _server_release(self) -> Release:
        """The release to render for. A live cluster is read later, for the rendered namespaces."""
        if self.assumed_pool_size:
            return release_from_options(self.sources)
        if self.sources.filenames:
            return self._setup.server_release
        return release_of_cluster(self.sources, self._live)

    @cached_property
    def _cluster(self) -> tuple[Snapshot, Setup]:
        """The real cluster, read live or from the files given with -f."""
        needs = Needs(
            RequiredInput.CHANGE,
            namespace=self._namespace,
            other_namespaces=self._named_namespaces,
            writes=True,
        )
        return read_cluster_and_setup(
            self.sources, self.display, needs, self.autoscaler, live=self._live
        )

    def _cluster_for(
        self, change: ManifestChange, nodes: int = 0, *, quiet: bool = False
    ) -> tuple[Snapshot, Setup]:
        """Return the real cluster, or with --no-cluster one that has all that `change` asks for.

        `nodes` overrides the number of nodes in that assumed cluster.
        """
        if not self.assumed_pool_size:
            self._named_namespaces.extend(change.namespaces)
            return self._with_definitions(*self._cluster)
        display = self.display._replace(quiet=True, verbose=False) if quiet else self.display
        assumed = assumed_cluster(change, nodes or self.assumed_pool_size)
        needs = Needs(namespace=self._namespace)
        snapshot, setup = read_cluster_and_setup(
            self.sources, display, needs, self.autoscaler, assumed=assumed
        )
        return self._with_definitions(snapshot, setup)

    @cached_property
    def _definitions(self) -> dict[str, DefinitionFiles]:
        """The files with definitions, by their fields in `Snapshot`. `_render` adds to this."""
        return {"given_definitions": read_definitions(self.settings.definitions, self.sources)}

    def _with_definitions(self, snapshot: Snapshot, setup: Setup) -> tuple[Snapshot, Setup]:
        return replace(snapshot, **self._definitions), setup

    def _require_manifests(self, inputs: Sequence[Manifests]) -> None:
        """Raise KschedxError if there is nothing to check, so that a mistyped path does not pass.

        --allow-empty accepts empty input, unless the reason is that a folder was not rendered.
        """
        if not all(manifests.nothing_to_check for manifests in inputs):
            return
        unrendered = [item for manifests in inputs for item in manifests.unrendered]
        if unrendered:
            raise self._error_for_unrendered(unrendered)
        if not (self.allow_empty or any(map(_has_refused_gitops_object, inputs))):
            notes, hint = self._explain_empty_input(inputs)
            problem = f"{join_names(self.paths)}: no workload to check{notes}"
            raise KschedxError("nothing-to-check", printable(problem), hint=printable(hint))

    def _error_for_unrendered(self, unrendered: Sequence[Unrendered]) -> KschedxError:
        """Return the error for input that has only unrendered charts or kustomizations."""
        first, *others = unrendered
        if first.failure_reason:  # Rendering was tried, and has failed.
            problem = f"{first.tool} {first.folder} is not rendered: {first.failure_reason}"
            if not first.render_command:
                problem = f"{first.source}: {problem}"
            if others:
                problem += f" ({len(others)} more failed too)"
        elif others:
            problem = f"{join_names([item.folder for item in unrendered])} must be rendered first"
        else:
            problem = f"{first.folder} is a {first.tool}, which must be rendered first"

        hint = first.hint
        if first.render_command:  # This is a command with which the user can render it.
            command = pipe_into_check_command(first.render_command, self.options)
            hint = printable(f"for example: {command}" if others else command)
        return KschedxError("not-rendered", printable(problem), hint=hint or None)

    def _explain_empty_input(self, inputs: Sequence[Manifests]) -> tuple[str, str]:
        """Return (notes, hint) for the error that the input has no workload.

        The notes say in parentheses what was left out. Each case below overrides the earlier ones.
        """
        skipped = (f" ({note})" for manifests in inputs for note in manifests.skipped_notes)
        notes = "".join(dict.fromkeys(skipped))
        hint = "--allow-empty accepts manifests without workloads"

        # The input may have custom resources that make pods in a way that kschedx does not know.
        custom = [
            item for manifests in inputs for item in manifests.custom_resources if item.makes_pods
        ]
        if custom:
            notes = f" (not checked: {join_names(list(map(str, custom)))})"

        # A workload may have a misspelt or outdated apiVersion or kind.
        objects = (item for manifests in inputs for item in manifests.documents.values())
        for manifest in objects:
            refusal = refusal_if_not_served(manifest.api_version, manifest.kind, Release())
            if refusal and refusal.remedy:
                notes = f" ({refusal.why})"
                hint = refusal.remedy.action
                break

        # Objects or files may have been skipped although they may create pods.
        unread = [item for manifests in inputs for item in manifests.skipped_inputs]
        if unread:
            reasons = dict.fromkeys(item.why for item in unread[:_MAX_REASONS])
            notes = f" ({'; '.join(reasons)})"
            hint = f"--allow-empty lists what is not checked, such as {unread[0].source}"

        render_commands = (
            *(item.render_command for item in custom),
            *(item.render_command for item in unread),
        )
        if render_command := next(filter(None, render_commands), None):
            hint = f"render it first: {pipe_into_check_command(render_command, self.options)}"
        return notes, hint


def _has_refused_gitops_object(manifests: Manifests) -> bool:
    """Return whether Argo CD or Flux refuses an object, which is an answer without any workload."""
    findings = gitops_findings(manifests, Snapshot())
    return any(finding.lowered_severity is None for finding in findings)
