"""Plain manifests that define one object twice. An apply leaves only the later version."""

from collections.abc import Iterable, Iterator
from posixpath import dirname
from typing import NamedTuple

from kschedx.base.words import inflect, join_few_names, printable
from kschedx.model.snapshot.files.manifest import Manifest
from kschedx.model.snapshot.snapshot import Source


class Duplicate(NamedTuple):
    """Two different manifests of the same object."""

    earlier: Manifest
    later: Manifest

    @property
    def spans_folders(self) -> bool:
        return dirname(self.earlier.source.file) != dirname(self.later.source.file)


def describe_replaced(duplicates: Iterable[Duplicate]) -> Iterator[tuple[Source, str]]:
    """Yield the place of replaced manifests and what replaces them, once for each pair of files."""
    by_files: dict[tuple[str, str], list[Manifest]] = {}
    for earlier, later in duplicates:
        by_files.setdefault((earlier.source.file, later.source.file), []).append(earlier)
    for (file, later_file), replaced in by_files.items():
        names = [f"{manifest.kind} {manifest.item.name}" for manifest in replaced]
        place = "a later document" if later_file == file else later_file
        them = inflect(len(names), "it", "them")
        why = f"{place} defines {join_few_names(names)} too, and replaces {them}"
        yield replaced[0].source, printable(why)
