"""What the object of a deploy tool needs in order to become a build."""

from collections.abc import Callable, Collection
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import printable
from kschedx.model.api.release import Release
from kschedx.model.repository.absent_files import AbsentFiles
from kschedx.model.repository.builds import Item, Name
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.git import repository_name
from kschedx.model.repository.problems import UNKNOWN_VARIABLE, OutOfReachError
from kschedx.model.repository.tree import Tree, within

ASSUMED_OWN: Final = "git has no remote here, so a source whose path exists is taken for this one"


class BuildTools(Record):
    """What is the same for all builds of a run."""

    downloads: Downloads
    server: Release
    namespace: str
    """The namespace of objects that state none."""
    remotes: Callable[[], Collection[str]]
    """The function that gives the `repository_name` of each remote."""
    branches: Callable[[], Collection[str]]
    """The function that gives the branches that the work tree stands for."""
    is_excluded: Callable[[str], bool]
    has_base: bool
    absent_files: AbsentFiles
    unread_changes: Callable[[], Collection[str] | None] = lambda: None
    """The function that gives the changed files that no root reads; None if they are not known."""


class Context(Record):
    """A version of the repository, and the objects that are rendered from it so far."""

    tree: Tree
    tools: BuildTools
    find: Callable[[Name], Item | None]
    """The function that gives an object. It raises NotYetError while one may still come."""
    note: Callable[[str], None]

    def repository(self, url: str, revision: str, path: str, *, is_pinned: bool) -> Tree:
        """Return the tree that has a source's `path`. Raises NotRenderedError."""
        remotes = self.tools.remotes()
        branch = revision.removeprefix("refs/heads/")
        is_own = repository_name(url) in remotes if remotes else self.tree.is_folder(path)
        if is_own and not is_pinned and branch in self.tools.branches():
            if not remotes:
                self.note(ASSUMED_OWN)
            return self.tree
        what = f"the branch {branch}, which is not checked out," if is_own and not is_pinned else ""
        return self.tools.downloads.repository(url, revision or "HEAD", printable(what))


class NotYetError(Exception):
    """An object is needed that a build which has not run yet may have."""

    def __init__(self, name: Name) -> None:
        super().__init__(name)
        self.name = name


def source_path(path: str) -> str:
    """Return a path that begins at the root of a source. Raises OutOfReachError."""
    if "${" in path:
        raise OutOfReachError(UNKNOWN_VARIABLE)
    return within(".", path.lstrip("/"))
