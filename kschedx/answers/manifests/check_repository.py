"""The answer of `kschedx check` for a repository with Helm charts or kustomizations.

A repository may deploy to several clusters, such as `overlays/staging` and `overlays/prod`. This
module renders it into one change of manifests for each cluster. The caller checks each change, and
`RenderedRepository.merge_reports` merges the results into one report. A "root" is a folder or file
from which rendering starts, and the "base" is the version before the change.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain
from typing import TypeVar

from kschedx.answers.manifests.finding_places import FindingPlaces
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import OnProgress, join_all, join_names, no_progress
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.detection.new_pods.additions import notes_on_additions
from kschedx.findings.findings import CheckOutcome, Finding
from kschedx.input.files.manifests import Manifests
from kschedx.input.files.unrendered import Unrendered
from kschedx.input.repository.accounts import list_repository_parts
from kschedx.input.repository.changed_files import unaccounted_files, unrendered_templates
from kschedx.input.repository.clusters import ClusterBuilds, clusters_of, variants_of_named_roots
from kschedx.input.repository.deployment import DeployedParts
from kschedx.input.repository.manifest_reader import ManifestReader
from kschedx.input.repository.origins import FieldTracer
from kschedx.input.repository.patches import Patcher
from kschedx.input.repository.rendering import Renderer
from kschedx.input.repository.repository import Repository
from kschedx.input.repository.roots import FILE
from kschedx.input.repository.surroundings import UnchangedBuilds
from kschedx.input.repository.tree import Tree
from kschedx.model.api.release import Release
from kschedx.output.reports.check import CheckReport, Coverage
from kschedx.rows.row import Label, Row

T = TypeVar("T")


class RepositoryQuestion(Record):
    """The repository that the user wants checked, and the options of the command."""

    repository: Repository
    namespace: str
    """The namespace of the objects that state none."""
    server: Release
    """The version of Kubernetes to render for."""
    is_one_cluster: bool
    """Whether all manifests go to one cluster, because a snapshot or --base describes it."""
    change_template: ManifestChange
    """The template of each cluster's change: options such as --prune, and the --base manifests."""
    destination: str | None = None
    """The destination cluster of Argo CD or Flux that the user has chosen, if any."""
    skips_others: bool = False
    """Whether a file that is no complete manifest is skipped, and is not an error."""
    stdin_as: str | None = None
    """The file name under which findings in standard input are reported (--stdin-filename)."""


class RenderedRepository:
    """A rendered repository. `changes` has the change of manifests for each of its `clusters`."""

    def __init__(
        self,
        question: RepositoryQuestion,
        earlier: RenderedRepository | None = None,
        tree: Tree | None = None,
        on_progress: OnProgress = no_progress,
    ) -> None:
        """Render the repository.

        To render an edited copy, pass its files as `tree`, and the rendering of the original as
        `earlier`, whose renderer is then reused. Raises KschedxError if a plain manifest is not
        valid, or the user has to choose a cluster.
        """
        self.question = question
        repository = question.repository
        self.renderer: Renderer = (
            earlier.renderer
            if earlier
            else repository.renderer(question.server, question.namespace)
        )
        self.origins = FieldTracer(repository, self.renderer)
        self.patcher = Patcher(self.origins, self.renderer)
        roots = repository.render(
            self.renderer, tree or repository.tree, on_progress, as_one=question.is_one_cluster
        )
        self._all_roots = roots
        # One cluster cannot hold both `app` and `app/overlays/prod`. If the user has named `app`,
        # its overlays are skipped.
        self._variants = (
            variants_of_named_roots(repository, roots) if question.is_one_cluster else []
        )
        self._roots = [rendered for rendered in roots if rendered.root not in self._variants]
        self.clusters = clusters_of(
            repository,
            self._roots,
            question.namespace,
            as_one=question.is_one_cluster,
            destination=question.destination,
        )
        self._reader = ManifestReader(
            repository, question.namespace, skips_others=question.skips_others
        )
        changes = [self._read_change(index, cluster) for index, cluster in enumerate(self.clusters)]
        self.changes = list(_without_notes_on_broken_files(changes))

    def _read_change(self, index: int, cluster: ClusterBuilds) -> ManifestChange:
        """Return the manifests of `self.clusters[index]`, and their previous version if known."""
        question = self.question
        repository = self.question.repository
        # Input and errors that belong to no cluster go with the last one, to be reported once.
        is_last = index == len(self.clusters) - 1
        read = partial(self._reader.read, cluster, repository.other_documents if is_last else ())
        manifests = read()
        broken_values = tuple(self._reader.broken_values(self._roots)) if is_last else ()
        if question.stdin_as:
            manifests = manifests.with_stdin_as(question.stdin_as)
        change = replace(question.change_template, manifests=_with_errors(manifests, broken_values))
        if repository.base is None:  # no --base-ref; `change.base` has the manifests of --base
            return change if change.base else replace(change, release=repository.release)

        # With --base-ref, the previous version is rendered from a commit.
        # `change.prune` is None if the user has not said whether the apply prunes.
        prune = cluster.prunes if change.prune is None else change.prune
        manifests, base = self._reader.read_change(cluster, manifests)
        # Only the parts that the change touches were read. Without a snapshot, add the objects of
        # the other parts on which the change depends, such as a ResourceQuota.
        unchanged_builds = UnchangedBuilds(cluster, self.renderer, manifests, base)
        if not question.is_one_cluster and (dependencies := unchanged_builds.relevant_objects()):
            manifests, base = self._reader.read_change(cluster, read(dependencies), dependencies)
        if is_last:
            unread = (
                *unaccounted_files(repository, self._all_roots, self.renderer),
                *unrendered_templates(repository, self._all_roots, self.renderer),
            )
            manifests = replace(manifests, unread=(*manifests.unread, *unread))
            manifests = _with_errors(manifests, broken_values)
        return replace(change, manifests=manifests, base=base, prune=prune, is_since_commit=True)

    def is_undeployed(self, cluster: ClusterBuilds, finding: Finding) -> bool:
        """Return whether a finding is about a part that nothing in the repository deploys."""
        place = finding.place
        return place is not None and place.file in self._deployed.undeployed_files(cluster)

    @cached_property
    def _deployed(self) -> DeployedParts:
        return DeployedParts(self.question.repository, self._all_roots, self.renderer.tools)

    @property
    def manifests(self) -> list[Manifests]:
        return [change.manifests for change in self.changes]

    def merge_reports(self, reports: Sequence[CheckReport]) -> CheckReport:
        """Merge the reports of the clusters, given in the order of `clusters`, into one.

        Its findings point at the source lines that a person would edit, not at rendered output.
        """
        findings = [finding for report in reports for finding in report.findings]
        places = FindingPlaces(self.origins, self.patcher, findings)
        placed = []
        for report, cluster in zip(reports, self.clusters, strict=True):
            with_places = tuple(places.locate(finding, cluster) for finding in report.findings)
            placed.append(replace(report, findings=with_places))
        repository = self.question.repository
        checked_cluster_count = sum(bool(report.checked) for report in reports)
        parts = list_repository_parts(repository, self._all_roots, self.clusters)
        coverage = Coverage.of(parts, checked_cluster_count or 1)
        report = replace(_merge_reports(placed, self.clusters), coverage=coverage)
        if names := join_names(list(map(repository.display_path, repository.unlisted_manifests))):
            note = f"skipped files that the kustomization beside them does not list: {names}"
            report = replace(report, skipped=(*report.skipped, note), notes=(*report.notes, note))
        if names := join_names([repository.display_path(root.folder) for root in self._variants]):
            note = f"skipped other overlays of the same workloads: {names}"
            report = replace(report, limits=(*report.limits, note), notes=(*report.notes, note))
        return report


def _with_errors(manifests: Manifests, errors: Sequence[Unrendered]) -> Manifests:
    return replace(manifests, unrendered=(*manifests.unrendered, *errors))


def _without_notes_on_broken_files(changes: Sequence[ManifestChange]) -> Iterator[ManifestChange]:
    """Yield the changes, edited so that a file with an error is not also reported as unread."""
    broken_files: set[str] = set()
    for change in changes:
        # For an error in a plain file, `folder` holds the path of the file.
        errors = change.manifests.unrendered
        broken_files.update(error.folder for error in errors if error.tool == FILE)
    for change in changes:
        unread = tuple(
            entry
            for entry in change.manifests.unread
            if entry.kind != FILE or entry.name not in broken_files
        )
        yield replace(change, manifests=replace(change.manifests, unread=unread))


def _merge_reports(
    reports: Sequence[CheckReport], clusters: Sequence[ClusterBuilds]
) -> CheckReport:
    """Return one report for all clusters, in which no finding or note is repeated."""
    if len(reports) <= 1:
        return reports[0]

    def distinct(get_values: Callable[[CheckReport], Iterable[T]]) -> tuple[T, ...]:
        """Return the values of one field from all reports, in order and without duplicates."""
        return tuple(dict.fromkeys(chain.from_iterable(map(get_values, reports))))

    findings = _merge_findings(reports, clusters)
    # Several clusters are only checked with made-up nodes, and each report's first limit says
    # what was assumed about them. The longest of these notes stands for all.
    assumed = max((report.limits[0] for report in reports), key=len)
    # Several clusters often make the same assumption, each for other workloads.
    additions = distinct(lambda report: report.additions)
    addition_notes = tuple(notes_on_additions(additions))

    def other_notes(report: CheckReport, notes: Iterable[str]) -> Iterator[str]:
        """Return `notes` without those of the report that were merged above."""
        merged = {report.limits[0], *notes_on_additions(report.additions)}
        return (note for note in notes if note not in merged)

    return replace(
        reports[0],
        node_count=max(report.node_count for report in reports),
        checked=tuple(chain.from_iterable(report.checked for report in reports)),
        findings=tuple(sorted(findings, key=lambda finding: finding.order)),
        # CheckOutcome lists its values from worst to best, so this is the worst outcome.
        outcome=min((report.outcome for report in reports), key=list(CheckOutcome).index),
        accepted=sum(report.accepted for report in reports),
        in_base=sum(report.in_base for report in reports),
        assumptions=distinct(lambda report: report.assumptions),
        known=distinct(lambda report: report.known),
        not_checked=distinct(lambda report: report.not_checked),
        deleted=distinct(lambda report: report.deleted),
        rolled_out=distinct(lambda report: report.rolled_out),
        seem_unchanged=distinct(lambda report: report.seem_unchanged),
        additions=additions,
        limits=(
            assumed,
            *distinct(lambda report: other_notes(report, report.limits)),
            *addition_notes,
        ),
        skipped=distinct(lambda report: report.skipped),
        notes=(
            assumed,
            *distinct(lambda report: other_notes(report, report.notes)),
            *addition_notes,
        ),
        cut_short=distinct(lambda report: report.cut_short),
    )


def _merge_findings(
    reports: Sequence[CheckReport], clusters: Sequence[ClusterBuilds]
) -> Iterator[Finding]:
    """Yield each distinct finding once, with the names of the clusters that have it."""
    groups: dict[object, tuple[Finding, list[str]]] = {}
    for report, cluster in zip(reports, clusters, strict=True):
        for finding in report.findings:
            # The same text can be an inherited warning in one cluster, and an error in another.
            gravity = finding.severity, finding.assessment.verdict, bool(finding.harmed)
            key = finding.key, finding.message, finding.points_at, gravity
            _, names = groups.setdefault(key, (finding, []))
            names.append(cluster.name)
    for finding, names in groups.values():
        # A cluster is named after its folder, so the path of the file may already show it.
        path = finding.points_at.file if finding.points_at else ""
        path_shows_cluster = len(names) == 1 and path.startswith(f"{names[0]}/")
        is_top_folder = names == ["."]
        needs_no_note = finding.about_input or path_shows_cluster or is_top_folder
        rows = () if needs_no_note else [Row(Label.NOTE, f"in {join_all(names)}")]
        yield replace(finding.with_rows(*rows), clusters=tuple(names))
