"""What the code needs to turn an object of Flux or Argo CD into a run of kustomize or Helm.

Such a run is called a *build*. For example, to build a HelmRelease, kschedx must find its
GitRepository, decide whether that is the repository being checked, and read the chart there.
`BuildTools` has what is the same for a whole `kschedx check`, and `Context` adds one version of the
repository: the work tree, or the commit of --base-ref.
"""

from collections.abc import Callable, Collection
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import printable
from kschedx.input.repository.absent_files import AbsentFiles
from kschedx.input.repository.builds import Item, Name
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.git import repository_name
from kschedx.input.repository.local_sources import LocalSources, remedy_if_local
from kschedx.input.repository.problems import UNKNOWN_VARIABLE, OutOfReachError
from kschedx.input.repository.tree import ROOT, Tree, join_in_tree
from kschedx.model.api.release import Release

ASSUMED_THIS_REPOSITORY: Final = (
    "git has no remote here, so a source whose path exists is taken for this one"
)
"""The note for the user if kschedx has to guess that a source is the repository being checked."""


class BuildTools(Record):
    """The settings and services that all builds of one command share."""

    downloads: Downloads
    kube_version: Release
    """The Kubernetes version for which charts are rendered."""
    namespace: str
    """The namespace of objects that state none."""
    remotes: Callable[[], Collection[str]]
    """Returns the remotes of the git repository, each as `repository_name` normalizes its URL."""
    branches: Callable[[], Collection[str]]
    """Returns the branches for which the work tree stands in, such as "main"."""
    is_excluded: Callable[[str], bool]
    """Returns whether the user has excluded a path of the repository from the check."""
    has_base: bool
    """Whether --base-ref is given."""
    absent_files: AbsentFiles
    local_sources: LocalSources
    revision_of: Callable[[Tree, str], int] = lambda *_: 0
    """Returns the revision of the release that a file declares in a tree; 0 for an install."""
    find_unread_changed_files: Callable[[], Collection[str] | None] = lambda: None
    """Returns the changed files that no top-level kustomization reads; None if unknown."""


class Context(Record):
    """One version of the repository, and the objects that have been rendered from it so far."""

    tree: Tree
    tools: BuildTools
    find_rendered_object: Callable[[Name], Item | None]
    """Returns a rendered object by its name; None if the repository has no such object.

    It raises NotYetError while a build that has not run yet may still give the object.
    """
    add_note: Callable[[str], None]
    """Adds a remark for the user to the build, such as an assumption that was made."""

    def repository_tree(self, url: str, revision: str, path: str, *, is_pinned: bool) -> Tree:
        """Return the files of the git repository at `url` in `revision`. Raises NotRenderedError.

        The result is `tree` if the URL and the branch are those of the repository being checked.
        Anything else must be downloaded. `is_pinned` says that `revision` is a tag or a commit. If
        git has no remote to compare the URL with, it counts as this repository if `path` exists.
        """
        remotes = self.tools.remotes()
        branch = revision.removeprefix("refs/heads/")
        is_this_repository = (
            repository_name(url) in remotes if remotes else self.tree.is_folder(path)
        )
        description = ""
        if is_this_repository and not is_pinned:
            if branch in self.tools.branches():
                if not remotes:
                    self.add_note(ASSUMED_THIS_REPOSITORY)
                return self.tree
            description = f"the branch {branch}, which is not checked out,"
        try:
            return self.tools.downloads.fetch_repository(
                url, revision or "HEAD", printable(description)
            )
        except OutOfReachError as error:
            if is_this_repository or not self.tree.is_folder(path) or path == ROOT:
                raise
            # The path exists here too, as in a fork or a mirror.
            remedy = f"{error.remedy}, or {remedy_if_local(repository_name(url))}"
            raise OutOfReachError(str(error), remedy) from error


class NotYetError(Exception):
    """The object `name` is needed, and a build that has not run yet may still give it."""

    def __init__(self, name: Name) -> None:
        super().__init__(name)
        self.name = name


def source_path(path: str) -> str:
    """Normalize a path that Flux or Argo CD takes as relative to the root of a repository.

    Raises OutOfReachError if the path has a variable, or leads out of the repository.
    """
    if "${" in path:
        raise OutOfReachError(UNKNOWN_VARIABLE)
    return join_in_tree(".", path.lstrip("/"))
