"""Lists each kustomization, chart and GitOps object of the input, and whether it was checked.

A user of `kschedx check` must be able to see that nothing was skipped silently. So the report has a
`RepositoryPart` for each of them, with a state such as "checked", "included" (by a checked part),
"unchanged" or "not-checked". A *build* is one run of kustomize or Helm, and a *declaration* is an
object of Flux or Argo CD that stands for a build, such as a HelmRelease.
"""

from collections.abc import Collection, Iterator, Sequence

from kschedx.base.record import Record, replace
from kschedx.input.files.repository_parts import PartState, RepositoryPart
from kschedx.input.files.unrendered import HELMFILE, declared_kinds
from kschedx.input.repository.builds import Build, Name
from kschedx.input.repository.clusters import ClusterBuilds, shown_name
from kschedx.input.repository.problems import ExcludedError
from kschedx.input.repository.rendering import BuildOutput
from kschedx.input.repository.repository import RenderedRoot, Repository
from kschedx.input.repository.roots import FOLDER, Root
from kschedx.input.repository.tree import content_of, parent_folder


class _BuildStatus(Record):
    """A build, and its entry for the report."""

    build: Build
    part: RepositoryPart
    is_declared: bool
    """Whether the build comes from an object of Flux or Argo CD."""


def list_repository_parts(
    repository: Repository, roots: Sequence[RenderedRoot], clusters: Sequence[ClusterBuilds]
) -> list[RepositoryPart]:
    """Return a part for each kustomization, chart, helmfile and declaration, sorted by state.

    `roots` has all builds that were found, and `clusters` has the builds that are checked.
    """
    checked = {
        (part.rendered_root.root, part.build_name) for cluster in clusters for part in cluster.parts
    }
    statuses: list[_BuildStatus] = []
    for rendered in roots:
        statuses += _build_statuses(repository, rendered, checked)

    users_of_file: dict[str, list[RepositoryPart]] = {}
    # The parts that were built directly, by their kustomization.yaml, Chart.yaml or other file.
    direct_parts: dict[str, RepositoryPart] = {}
    for status in statuses:
        for path in status.build.deployed_paths:
            users_of_file.setdefault(path, []).append(status.part)
        if not status.is_declared and status.build.name.kind != FOLDER:
            direct_parts[status.build.source.file] = status.part

    def part_for(kind: str, name: str, path: str) -> RepositoryPart:
        """Return the part for a file, with the state of its own build or of one that uses it."""
        state = PartState.EXCLUDED
        reason = ""
        if path in direct_parts:
            state = direct_parts[path].state
            reason = direct_parts[path].reason
        elif path in users_of_file:
            best_user = min(users_of_file[path], key=lambda user: user.state.rank)
            state, reason = _state_if_included_by(best_user)
        return RepositoryPart(
            kind, repository.display_path(name), repository.display_path(path), state, reason
        )

    parts = [
        part_for(tool, _part_name(tool, path), path) for path, tool in repository.markers.items()
    ]
    parts += (status.part for status in statuses if status.is_declared)
    # A file with declarations that no build has rendered is listed under its own path.
    rendered_files = {path for root in roots for path in root.new.declaring_files}
    for path in repository.files_with_declarations:
        if path not in rendered_files:
            kinds = declared_kinds(content_of(repository.tree, path))
            parts += (part_for(kind, path, path) for kind in kinds)
    return sorted(parts, key=lambda part: (part.state.rank, part.file, part.kind, part.name))


def _part_name(tool: str, path: str) -> str:
    """Return the name of the part that a file marks: a helmfile's own path, or else the folder."""
    return path if tool == HELMFILE else parent_folder(path)


def _build_statuses(
    repository: Repository, rendered: RenderedRoot, checked: Collection[tuple[Root, Name]]
) -> Iterator[_BuildStatus]:
    """Yield the status of each build of one root. `checked` has the builds that are checked."""
    new = rendered.new
    touched = set(rendered.changed_build_names())
    for name, build in new.builds.items():
        display_name = shown_name(repository, name)
        error = new.outputs.get(name, BuildOutput()).error
        name_without_kind = str(display_name).removeprefix(f"{display_name.kind} ")
        file = repository.display_path(build.source.file)
        part = RepositoryPart(display_name.kind, name_without_kind, file, PartState.CHECKED)
        if isinstance(error, ExcludedError):
            part = replace(part, state=PartState.EXCLUDED)
        elif name not in touched:
            part = replace(part, state=PartState.UNCHANGED)
        elif (rendered.root, name) not in checked:
            part = replace(part, state=PartState.EXCLUDED, reason="it is for another cluster")
        elif error is not None:
            part = replace(part, state=PartState.NOT_CHECKED, reason=str(error))
        elif gaps := (*build.omitted_parts, *new.outputs.get(name, BuildOutput()).gaps):
            part = replace(part, reason=f"only in part: {gaps[0].why}")
        yield _BuildStatus(build, part, is_declared=name in new.declarations)


def _state_if_included_by(includer: RepositoryPart) -> tuple[PartState, str]:
    """Return the state and the reason for a part that is only built as a piece of `includer`."""
    if includer.state is PartState.CHECKED:
        return PartState.INCLUDED, f"in {includer}"
    if includer.state is PartState.NOT_CHECKED:
        return includer.state, f"it is part of {includer}, which is not checked"
    return includer.state, includer.reason
