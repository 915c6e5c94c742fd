"""Decides whether a file that a kustomization names is missing by mistake, or generated in CI.

For example, a configMapGenerator may name `app.env`, which git ignores and a deploy script writes.
`kschedx check` should not report that as an error. But it should if the change under review has
deleted a file that is still needed, or has misspelled its name.
"""

import re
from contextlib import suppress
from functools import cached_property
from typing import Final

from kschedx.base.record import Record
from kschedx.input.repository.problems import NotRenderedError
from kschedx.input.repository.tree import ROOT, IgnoringTree, Tree, content_of
from kschedx.model.ecosystem.repository_tools import DEPENDENCY_FOLDERS, PIPELINE_FILES

_WRITES: Final = r"(?:\b(?:cp|curl|ln|mv|rsync|tee|touch|wget)\s|>|\s-o\s|--output)"
"""Matches the shell commands and redirections that may write a file."""


class AbsentFiles(Record, dict=True):
    """Looks for signs of why a file is not in a repository. The methods raise NotRenderedError."""

    tree: Tree
    """The files of the repository as they are now."""
    base: Tree | None
    """The files before the change, from --base-ref; None without that option."""

    def may_be_written(self, path: str) -> bool:
        """Return whether git ignores `path`, or a script or CI job seems to write that file."""
        if IgnoringTree(self.tree, ".gitignore").ignores(path):
            return True
        if self.base and self.base.file(path):  # the change has deleted it
            return False
        name = re.escape(path.rpartition("/")[2])
        return bool(re.search(rf"{_WRITES}.*(?<![\w.-]){name}(?![\w.-])", self._pipeline_text))

    def is_lost_by_change(self, path: str, user: str) -> bool:
        """Return whether the change deletes the missing file `path`, or adds the reference to it.

        `user` is the path of the file that has the reference, such as a kustomization.
        """
        if self.base is None:
            return False
        name = path.rpartition("/")[2].encode(errors="replace")
        return bool(self.base.file(path)) or name not in content_of(self.base, user)

    @cached_property
    def _pipeline_text(self) -> str:
        """The text of all scripts and CI configuration, with continued lines joined."""
        texts = []
        with suppress(NotRenderedError):
            for path in self.tree.files_below(ROOT, lambda _: True):  # also in hidden folders
                is_vendored = not DEPENDENCY_FOLDERS.isdisjoint(path.split("/"))
                if not is_vendored and re.fullmatch(PIPELINE_FILES, path):
                    texts.append(content_of(self.tree, path).decode(errors="replace"))
        return "\n".join(texts).replace("\\\n", " ")
