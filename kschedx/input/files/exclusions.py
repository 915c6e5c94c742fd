"""The files and folders that `kschedx check --exclude` leaves out.

An exclusion is a path such as `deploy/old`, or a glob pattern such as `**/tests`. Excluding a
folder excludes everything below it.
"""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Self

from kschedx.base.path_patterns import matches
from kschedx.base.record import Record


class Exclusion(Record):
    """A path or a glob pattern as the user wrote it, and the folder that it is relative to."""

    pattern: str
    folder: str = "."

    def covers(self, path: Path | str) -> bool:
        """Return whether the pattern names this path, or a folder that contains it."""
        # Normalize both, so that they are relative to `folder` and have forward slashes.
        pattern = Path(os.path.relpath(Path(self.folder, self.pattern), self.folder)).as_posix()
        relative = Path(os.path.relpath(path, self.folder)).as_posix()
        if pattern == ".":  # The folder itself is excluded, so every path inside it is.
            return relative.partition("/")[0] != ".."
        matches_literally = f"{relative}/".startswith(f"{pattern}/")
        return matches_literally or matches(relative, pattern) or matches(relative, f"{pattern}/**")


class Exclusions(Record):
    """All the paths and patterns that the user has excluded."""

    entries: tuple[Exclusion, ...] = ()

    def with_patterns(self, patterns: Iterable[str], folder: str = ".") -> Self:
        """Return a copy that also excludes `patterns`, which are relative to `folder`."""
        return type(self)((*self.entries, *(Exclusion(pattern, folder) for pattern in patterns)))

    @property
    def patterns(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(entry.pattern for entry in self.entries))

    def covers(self, path: Path | str) -> bool:
        return any(entry.covers(path) for entry in self.entries)
