"""What the object of a deploy tool needs in order to become a build."""

from collections.abc import Callable, Collection
from typing import Final

from kschedx.api.release import Release
from kschedx.base.record import Record
from kschedx.snapshot.repository.builds import Item, Name
from kschedx.snapshot.repository.downloads import Downloads
from kschedx.snapshot.repository.git import repository_name
from kschedx.snapshot.repository.problems import UNKNOWN_VARIABLE, OutOfReachError
from kschedx.snapshot.repository.tree import Tree, within

ASSUMED_OWN: Final = "git has no remote here, so a source whose path exists is taken for this one"


class Tools(Record):
    """What is the same for all builds of a run."""

    downloads: Downloads
    server: Release
    namespace: str
    """The namespace of objects that state none."""
    remotes: Callable[[], Collection[str]]
    """The function that gives the `repository_name` of each remote."""


class Context(Record):
    """A version of the repository, and the objects that are rendered from it so far."""

    tree: Tree
    tools: Tools
    find: Callable[[Name], Item | None]
    """The function that gives an object. It raises NotYetError while one may still come."""
    note: Callable[[str], None]

    def repository(self, url: str, revision: str, path: str, *, is_pinned: bool) -> Tree:
        """Return the tree that has a source's `path`. Raises NotRenderedError."""
        remotes = self.tools.remotes()
        if not is_pinned and repository_name(url) in remotes:
            return self.tree
        if not is_pinned and not remotes and self.tree.is_folder(path):
            self.note(ASSUMED_OWN)
            return self.tree
        return self.tools.downloads.repository(url, revision or "HEAD")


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
