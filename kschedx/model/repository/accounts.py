"""Says what became of each kustomization, chart, helmfile, release and application of the input."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from kschedx.base.record import Record, replace
from kschedx.model.repository.builds import Build, Name
from kschedx.model.repository.clusters import ClusterBuilds, shown_name
from kschedx.model.repository.problems import ExcludedError
from kschedx.model.repository.rendering import Output
from kschedx.model.repository.repository import Rendered, Repository
from kschedx.model.repository.roots import FOLDER, Root
from kschedx.model.repository.tree import content_of, parent_folder
from kschedx.model.snapshot.files.repository_parts import PartState, RepositoryPart
from kschedx.model.snapshot.files.unrendered import HELMFILE, declared_kinds


class _Account(Record):
    """A build, and what became of it."""

    build: Build
    part: RepositoryPart
    is_declared: bool


def parts_of(
    repository: Repository, roots: Sequence[Rendered], clusters: Sequence[ClusterBuilds]
) -> list[RepositoryPart]:
    """Return one part for each file that marks a folder, and for each declaration."""
    taken = {(part.rendered.root, part.name) for cluster in clusters for part in cluster.parts}
    accounts = [account for each in roots for account in _accounts(repository, each, taken)]
    users: dict[str, list[RepositoryPart]] = {}
    own: dict[str, RepositoryPart] = {}
    for account in accounts:
        for path in account.build.used:
            users.setdefault(path, []).append(account.part)
        if not account.is_declared and account.build.name.kind != FOLDER:
            own[account.build.source.file] = account.part

    def part_for(kind: str, name: str, path: str) -> RepositoryPart:
        state = PartState.EXCLUDED
        reason = ""
        if path in own:
            state = own[path].state
            reason = own[path].reason
        elif path in users:
            state, reason = _through(min(users[path], key=lambda user: user.state.rank))
        return RepositoryPart(kind, repository.shown(name), repository.shown(path), state, reason)

    parts = [part_for(tool, _name(tool, path), path) for path, tool in repository.markers.items()]
    parts += (account.part for account in accounts if account.is_declared)
    rendered = {path for each in roots for path in each.new.declaring_files}
    for path in (path for path in repository.declaring if path not in rendered):
        kinds = declared_kinds(content_of(repository.tree, path))
        parts += (part_for(kind, path, path) for kind in kinds)
    return sorted(parts, key=lambda part: (part.state.rank, part.file, part.kind, part.name))


def _name(tool: str, path: str) -> str:
    return path if tool == HELMFILE else parent_folder(path)


def _accounts(
    repository: Repository, rendered: Rendered, taken: Collection[tuple[Root, Name]]
) -> Iterator[_Account]:
    new = rendered.new
    touched = set(rendered.touched())
    for name, build in new.builds.items():
        shown = shown_name(repository, name)
        error = new.outputs.get(name, Output()).error
        key = str(shown).removeprefix(f"{shown.kind} ")
        file = repository.shown(build.source.file)
        part = RepositoryPart(shown.kind, key, file, PartState.CHECKED)
        if isinstance(error, ExcludedError):
            part = replace(part, state=PartState.EXCLUDED)
        elif name not in touched:
            part = replace(part, state=PartState.UNCHANGED)
        elif (rendered.root, name) not in taken:
            part = replace(part, state=PartState.EXCLUDED, reason="it is for another cluster")
        elif error is not None:
            part = replace(part, state=PartState.NOT_CHECKED, reason=str(error))
        elif build.gaps:
            part = replace(part, reason=f"only in part: {build.gaps[0].why}")
        yield _Account(build, part, name in new.declarations)


def _through(user: RepositoryPart) -> tuple[PartState, str]:
    """Return the state of a part that another one includes, and the reason."""
    if user.state is PartState.CHECKED:
        return PartState.INCLUDED, f"in {user}"
    if user.state is PartState.NOT_CHECKED:
        return user.state, f"it is part of {user}, which is not checked"
    return user.state, user.reason
