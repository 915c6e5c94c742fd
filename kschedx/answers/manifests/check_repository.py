"""The answer of `kschedx check` for a repository with Helm charts or kustomizations.

A repository may deploy to several clusters, such as `overlays/staging` and `overlays/prod`. This
module renders it into one change of manifests for each cluster. The caller checks each change, and
`RenderedRepository.merge_results` merges what these checks have found. A "root" is a folder or file
from which rendering starts, and the "base" is the version before the change.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property, partial

from kschedx.answers.manifests.check_result import CheckedApply, CheckNotes, CheckResult, distinct
from kschedx.answers.manifests.finding_places import FindingPlaces
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, inflect, join_all, join_names, no_progress
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.verdicts.risk import Verdict
from kschedx.findings.findings import Finding
from kschedx.input.files.exclusions import Exclusion
from kschedx.input.files.manifests import Manifests
from kschedx.input.files.named_files import unread_named_files
from kschedx.input.files.unrendered import Unrendered
from kschedx.input.repository.accounts import list_repository_parts
from kschedx.input.repository.builds import Name
from kschedx.input.repository.changed_files import (
    named_files_outside_builds,
    unaccounted_files,
    unrendered_templates,
)
from kschedx.input.repository.clusters import ClusterBuilds, clusters_of, variants_of_named_roots
from kschedx.input.repository.deployment import DeployedParts
from kschedx.input.repository.excluded_objects import objects_from, objects_in_base
from kschedx.input.repository.handovers import with_unseen_deletions
from kschedx.input.repository.manifest_reader import ManifestReader
from kschedx.input.repository.origins import FieldTracer
from kschedx.input.repository.patches import Patcher
from kschedx.input.repository.removed_roots import RemovedRoots
from kschedx.input.repository.rendering import Renderer
from kschedx.input.repository.repository import Repository
from kschedx.input.repository.roots import FILE
from kschedx.input.repository.surroundings import UnchangedBuilds
from kschedx.input.repository.tree import Tree
from kschedx.model.api.release import Release
from kschedx.output.reports.check import Coverage
from kschedx.rows.row import Label, Row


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
        if repository.base is not None:
            roots += RemovedRoots(
                repository,
                repository.base,
                self.renderer,
                tuple(roots),
                is_one_cluster=question.is_one_cluster,
                includes_charts=question.change_template.prune is True,
            ).find()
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
        named_files = named_files_outside_builds(repository, roots)
        if unread := tuple(
            unread_named_files(named_files, self.manifests, skips_others=question.skips_others)
        ):
            last = self.changes[-1]
            skipped = (*last.manifests.skipped_inputs, *unread)
            manifests = replace(last.manifests, skipped_inputs=skipped)
            self.changes[-1] = replace(last, manifests=manifests)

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
        if not question.is_one_cluster:
            skipped = (*manifests.skipped_inputs, *unchanged_builds.unread_parts(repository))
            manifests = replace(manifests, skipped_inputs=skipped)
        manifests = with_unseen_deletions(
            manifests, repository, cluster, self.renderer, prune=change.prune
        )
        if is_last:
            unread = (
                *unaccounted_files(repository, self._all_roots, self.renderer),
                *unrendered_templates(repository, self._all_roots, self.renderer),
            )
            manifests = replace(manifests, skipped_inputs=(*manifests.skipped_inputs, *unread))
            manifests = _with_errors(manifests, broken_values)
        return replace(change, manifests=manifests, base=base, prune=prune, is_since_commit=True)

    def why_exclusion_waits(self, exclusion: Exclusion, findings: Sequence[Finding]) -> str:
        """Return why an exclusion that the change adds does not count yet; empty if it counts.

        The repository was rendered without that exclusion, and `findings` are those of its check.
        """
        repository = self.question.repository
        namespace = self.question.namespace
        assert repository.base is not None

        def covers(path: str) -> bool:
            return exclusion.covers(repository.folder / path) and not repository.is_excluded(path)

        if old_path := next(filter(covers, repository.base.paths), None):
            return f"{repository.display_path(old_path)} is not new"
        hidden = objects_from(self._all_roots, covers, namespace)
        if hidden and (deployed := hidden & self._objects_in_base):
            first = min(deployed)
            return f"its {first.kind} {first.name} is not new"
        hidden_names = {(name.kind, name.name) for name in hidden}
        for finding in findings:
            place = finding.reported_position
            is_hidden = (finding.object.kind, finding.object.name) in hidden_names or (
                place is not None and exclusion.covers(place.file)
            )
            if is_hidden and finding.assessment.verdict is Verdict.REFUSED:
                return f"it would pass the refusal of {finding.object}"
        return ""

    @cached_property
    def _objects_in_base(self) -> set[Name]:
        repository = self.question.repository
        assert repository.base is not None
        return objects_in_base(repository, repository.base, self.renderer, self.question.namespace)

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

    def merge_results(self, results: Sequence[CheckResult]) -> CheckResult:
        """Merge the results of the clusters, given in the order of `clusters`, into one.

        Its findings point at the source lines that a person would edit, not at rendered output.
        """
        all_findings = [finding for result in results for finding in result.findings]
        places = FindingPlaces(self.origins, self.patcher, all_findings)
        placed = [
            tuple(places.locate(finding, cluster) for finding in result.findings)
            for result, cluster in zip(results, self.clusters, strict=True)
        ]
        if len(results) == 1:
            findings, apply, notes = placed[0], results[0].apply, results[0].notes
        else:
            merged = _merge_findings(placed, self.clusters)
            findings = tuple(sorted(merged, key=lambda finding: finding.sort_key))
            apply = CheckedApply.across([result.apply for result in results])
            notes = CheckNotes.across([result.notes for result in results])
        checked_cluster_count = sum(bool(result.apply.checked) for result in results)
        parts = list_repository_parts(self.question.repository, self._all_roots, self.clusters)
        return CheckResult(
            findings=findings,
            accepted=sum(result.accepted for result in results),
            accepted_doubts=distinct(result.accepted_doubts for result in results),
            apply=apply,
            notes=self._with_notes_on_skipped_parts(notes),
            cut_short=distinct(result.cut_short for result in results),
            coverage=Coverage.of(parts, checked_cluster_count or 1),
        )

    def _with_notes_on_skipped_parts(self, notes: CheckNotes) -> CheckNotes:
        repository = self.question.repository
        if names := join_names(list(map(repository.display_path, repository.unlisted_manifests))):
            note = f"skipped files that the kustomization beside them does not list: {names}"
            notes = notes.with_skipped(note)
        if names := join_names([repository.display_path(root.folder) for root in self._variants]):
            notes = notes.with_limit(f"skipped other overlays of the same workloads: {names}")
        return notes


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
            for entry in change.manifests.skipped_inputs
            if entry.kind != FILE or entry.name not in broken_files
        )
        yield replace(change, manifests=replace(change.manifests, skipped_inputs=unread))


def _merge_findings(
    findings_of_clusters: Sequence[Sequence[Finding]], clusters: Sequence[ClusterBuilds]
) -> Iterator[Finding]:
    """Yield each distinct finding once, with the names of the clusters that have it."""
    groups: dict[object, tuple[Finding, list[str]]] = {}
    for findings, cluster in zip(findings_of_clusters, clusters, strict=True):
        for finding in findings:
            # The same text can be an inherited warning in one cluster, and an error in another.
            gravity = finding.severity, finding.assessment.verdict, finding.harms_others
            key = finding.key, finding.message, finding.reported_position, gravity
            _, names = groups.setdefault(key, (finding, []))
            names.append(cluster.name)
    for finding, names in groups.values():
        # A cluster is named after its folder, so the path of the file may already show it.
        path = finding.reported_position.file if finding.reported_position else ""
        path_shows_cluster = len(names) == 1 and path.startswith(f"{names[0]}/")
        is_top_folder = names == ["."]
        needs_no_note = finding.is_about_unchecked_input or path_shows_cluster or is_top_folder
        where = f"{inflect(len(names), 'the cluster', 'the clusters')} of {join_all(names)}"
        rows = () if needs_no_note else [Row(Label.NOTE, f"this concerns {where}")]
        yield replace(finding.with_rows(*rows), clusters=tuple(names))
