"""The paths that `check --exclude` leaves out."""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Self

from kschedx.base.path_patterns import matches
from kschedx.base.record import Record


class Exclusion(Record):
    """A path or a pattern as the user wrote it, and the folder that it starts at."""

    pattern: str
    folder: str = "."

    def covers(self, path: Path | str) -> bool:
        """Return whether the pattern names this path, or a folder that holds it."""
        pattern = Path(os.path.relpath(Path(self.folder, self.pattern), self.folder)).as_posix()
        inner = Path(os.path.relpath(path, self.folder)).as_posix()
        if pattern == ".":
            return inner.partition("/")[0] != ".."
        is_literal = f"{inner}/".startswith(f"{pattern}/")
        return is_literal or matches(inner, pattern) or matches(inner, f"{pattern}/**")


class Exclusions(Record):
    """All that the user has excluded."""

    entries: tuple[Exclusion, ...] = ()

    def with_patterns(self, patterns: Iterable[str], folder: str = ".") -> Self:
        return type(self)((*self.entries, *(Exclusion(each, folder) for each in patterns)))

    @property
    def patterns(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(each.pattern for each in self.entries))

    def covers(self, path: Path | str) -> bool:
        return any(each.covers(path) for each in self.entries)
