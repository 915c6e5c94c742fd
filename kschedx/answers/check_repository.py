"""The answer of `kschedx check` for a repository: render it, and check each of its clusters."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain
from typing import TypeVar

from kschedx.answers.finding_places import FindingPlaces
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import OnProgress, join_all, join_names, no_progress
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.detection.new_pods.additions import notes_on_additions
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.findings.findings import CheckOutcome, Finding
from kschedx.model.api.release import Release
from kschedx.model.repository.accounts import parts_of
from kschedx.model.repository.changed_files import unaccounted_files
from kschedx.model.repository.clusters import ClusterBuilds, clusters_of, variants_of_named
from kschedx.model.repository.deployment import DeployedParts
from kschedx.model.repository.manifest_reader import ManifestReader
from kschedx.model.repository.origins import Origins
from kschedx.model.repository.patches import Patcher
from kschedx.model.repository.rendering import Renderer
from kschedx.model.repository.repository import Repository
from kschedx.model.repository.roots import FILE
from kschedx.model.repository.surroundings import UnchangedBuilds
from kschedx.model.repository.tree import Tree
from kschedx.model.snapshot.files.manifests import Manifests
from kschedx.model.snapshot.files.unrendered import Unrendered
from kschedx.output.reports.check import CheckReport, Coverage

T = TypeVar("T")


class RepositoryQuestion(Record):
    """What the user has asked about a repository."""

    repository: Repository
    namespace: str
    server: Release
    as_one: bool
    """Whether the input is for one cluster, which a snapshot or --base describes."""
    given: ManifestChange
    """The options of the change, and the manifests of --base."""
    destination: str | None = None
    skips_others: bool = False
    stdin_as: str | None = None


class RenderedRepository:
    """The clusters of a repository, each with its change."""

    def __init__(
        self,
        question: RepositoryQuestion,
        like: RenderedRepository | None = None,
        tree: Tree | None = None,
        on_progress: OnProgress = no_progress,
    ) -> None:
        """Render the repository, or an edited `tree` of one that was rendered `like` it before.

        Raises KschedxError if a plain manifest is not valid, or the user has to choose a cluster.
        """
        self.question = question
        repository = question.repository
        self.renderer: Renderer = (
            like.renderer if like else repository.renderer(question.server, question.namespace)
        )
        self.origins = Origins(repository, self.renderer)
        self.patcher = Patcher(self.origins, self.renderer)
        roots = self._all_roots = repository.render(
            self.renderer, tree or repository.tree, on_progress
        )
        self._variants = variants_of_named(repository, roots) if question.as_one else []
        self._roots = [each for each in roots if each.root not in self._variants]
        self.clusters = clusters_of(
            repository,
            self._roots,
            question.namespace,
            as_one=question.as_one,
            destination=question.destination,
        )
        self._reader = ManifestReader(
            repository, question.namespace, skips_others=question.skips_others
        )
        changes = [self._change(n, cluster) for n, cluster in enumerate(self.clusters)]
        self.changes = list(_without_notes_on_broken_files(changes))

    def _change(self, number: int, cluster: ClusterBuilds) -> ManifestChange:
        question = self.question
        repository = self.question.repository
        is_last = number == len(self.clusters) - 1
        read = partial(self._reader.read, cluster, repository.others if is_last else ())
        manifests = read()
        broken = tuple(self._reader.broken_values(self._roots)) if is_last else ()
        if question.stdin_as:
            manifests = manifests.with_stdin_as(question.stdin_as)
        change = replace(question.given, manifests=_with_errors(manifests, broken))
        if repository.base is None:
            return change if change.base else replace(change, release=repository.release)
        prune = cluster.prunes if change.prune is None else change.prune
        manifests, base = self._reader.read_change(cluster, manifests)
        surroundings = UnchangedBuilds(cluster, self.renderer, manifests, base)
        if not question.as_one and (around := surroundings.items()):
            manifests, base = self._reader.read_change(cluster, read(around), around)
        if is_last:
            unread = unaccounted_files(repository, self._all_roots, self.renderer)
            manifests = replace(manifests, unread=(*manifests.unread, *unread))
            manifests = _with_errors(manifests, broken)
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

    def report(self, reports: Sequence[CheckReport]) -> CheckReport:
        """Return one report, whose findings point at the lines that a person would edit."""
        findings = [finding for report in reports for finding in report.findings]
        places = FindingPlaces(self.origins, self.patcher, findings)
        placed = [
            replace(report, findings=tuple(places.placed(f, cluster) for f in report.findings))
            for report, cluster in zip(reports, self.clusters, strict=True)
        ]
        repository = self.question.repository
        simulated = sum(bool(report.checked) for report in reports)
        coverage = Coverage.of(parts_of(repository, self._all_roots, self.clusters), simulated or 1)
        report = replace(_merged(placed, self.clusters), coverage=coverage)
        if names := join_names(list(map(repository.shown, repository.unlisted))):
            note = f"skipped files that the kustomization beside them does not list: {names}"
            report = replace(report, skipped=(*report.skipped, note), notes=(*report.notes, note))
        if names := join_names([repository.shown(root.folder) for root in self._variants]):
            note = f"skipped other overlays of the same workloads: {names}"
            report = replace(report, limits=(*report.limits, note), notes=(*report.notes, note))
        return report


def _with_errors(manifests: Manifests, errors: Sequence[Unrendered]) -> Manifests:
    return replace(manifests, unrendered=(*manifests.unrendered, *errors))


def _without_notes_on_broken_files(changes: Sequence[ManifestChange]) -> Iterator[ManifestChange]:
    """Yield the changes, so that a file with an error is not also reported as unread."""
    broken = {e.folder for change in changes for e in change.manifests.unrendered if e.tool == FILE}
    for change in changes:
        unread = (e for e in change.manifests.unread if e.kind != FILE or e.name not in broken)
        yield replace(change, manifests=replace(change.manifests, unread=tuple(unread)))


def _merged(reports: Sequence[CheckReport], clusters: Sequence[ClusterBuilds]) -> CheckReport:
    if not reports[1:]:
        return reports[0]

    def once(part: Callable[[CheckReport], Iterable[T]]) -> tuple[T, ...]:
        return tuple(dict.fromkeys(chain.from_iterable(map(part, reports))))

    findings = _with_clusters(reports, clusters)
    assumed = max((report.limits[0] for report in reports), key=len)  # each has such a note first
    # Several clusters often make the same assumption, each for other workloads.
    additions = once(lambda report: report.additions)
    on_additions = tuple(notes_on_additions(additions))

    def other_notes(report: CheckReport, notes: Iterable[str]) -> Iterator[str]:
        merged = {report.limits[0], *notes_on_additions(report.additions)}
        return (note for note in notes if note not in merged)

    return replace(
        reports[0],
        node_count=max(report.node_count for report in reports),
        checked=tuple(chain.from_iterable(report.checked for report in reports)),
        findings=tuple(sorted(findings, key=lambda finding: finding.order)),
        outcome=min((report.outcome for report in reports), key=list(CheckOutcome).index),
        accepted=sum(report.accepted for report in reports),
        in_base=sum(report.in_base for report in reports),
        assumptions=once(lambda report: report.assumptions),
        known=once(lambda report: report.known),
        not_checked=once(lambda report: report.not_checked),
        deleted=once(lambda report: report.deleted),
        rolled_out=once(lambda report: report.rolled_out),
        seem_unchanged=once(lambda report: report.seem_unchanged),
        additions=additions,
        limits=(assumed, *once(lambda report: other_notes(report, report.limits)), *on_additions),
        skipped=once(lambda report: report.skipped),
        notes=(assumed, *once(lambda report: other_notes(report, report.notes)), *on_additions),
        cut_short=once(lambda report: report.cut_short),
    )


def _with_clusters(
    reports: Sequence[CheckReport], clusters: Sequence[ClusterBuilds]
) -> Iterator[Finding]:
    """Yield each finding once, with the clusters that have it."""
    groups: dict[object, tuple[Finding, list[str]]] = {}
    for report, cluster in zip(reports, clusters, strict=True):
        for finding in report.findings:
            key = finding.key, finding.message, finding.points_at
            groups.setdefault(key, (finding, []))[1].append(cluster.name)
    for finding, names in groups.values():
        place = finding.points_at.file if finding.points_at else ""
        is_obvious = finding.about_input or (not names[1:] and place.startswith(f"{names[0]}/"))
        rows = () if is_obvious or names == ["."] else [Row(Label.NOTE, f"in {join_all(names)}")]
        yield replace(finding.with_rows(*rows), clusters=tuple(names))
