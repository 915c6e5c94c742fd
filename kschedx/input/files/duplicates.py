"""Manifests that define one object twice, with different content.

For example, two files of a folder may both have the Deployment web. An apply leaves only the later
version, so only that one is checked, and the user is told about the earlier one.
"""

from collections.abc import Iterable, Iterator
from posixpath import dirname
from typing import Final, NamedTuple

from kschedx.base.words import inflect, join_few_names, printable
from kschedx.input.files.manifest import Manifest
from kschedx.model.snapshot.snapshot import Source

RENAME_DUPLICATE: Final = "give each its own name, or remove one"
"""The remedy for two manifests of one object that cannot be checked apart."""


class Duplicate(NamedTuple):
    """Two different manifests of the same object."""

    earlier: Manifest
    later: Manifest

    @property
    def spans_folders(self) -> bool:
        """Whether the two manifests are in different folders."""
        return dirname(self.earlier.source.file) != dirname(self.later.source.file)


def describe_replaced(duplicates: Iterable[Duplicate]) -> Iterator[tuple[Source, str, str]]:
    """Yield one message for each pair of files in which the later replaces objects of the earlier.

    Each message comes after the position of the first replaced manifest, and before a remedy.
    """
    by_files: dict[tuple[str, str], list[Manifest]] = {}
    for earlier, later in duplicates:
        by_files.setdefault((earlier.source.file, later.source.file), []).append(earlier)
    for (earlier_file, later_file), replaced in by_files.items():
        names = [f"{manifest.kind} {manifest.metadata_object.name}" for manifest in replaced]
        replacer = "a later document" if later_file == earlier_file else later_file
        message = (
            f"{replacer} defines {join_few_names(names)} too, "
            f"and replaces {inflect(len(names), 'it', 'them')}"
        )
        remedy = RENAME_DUPLICATE if later_file == earlier_file else "check that file alone"
        yield replaced[0].source, printable(message), remedy
