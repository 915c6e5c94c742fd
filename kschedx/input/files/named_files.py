"""Finds the files that the user has named for `kschedx check`, but that were not read.

A folder may hold anything, so its files of values, patches and templates are skipped. Whoever names
a file expects it to be checked, and must not get an OK without that.
"""

import os
from collections.abc import Iterable, Iterator, Sequence

from kschedx.input.files.manifest_builder import SkippedInput
from kschedx.input.files.manifests import Manifests, find_read_error, is_manifest
from kschedx.input.files.sources import Document
from kschedx.input.files.unrendered import tool_for
from kschedx.model.snapshot.snapshot import Source


def unread_named_files(
    files: Iterable[Document], inputs: Sequence[Manifests], *, skips_others: bool
) -> Iterator[SkippedInput]:
    """Yield each named one of `files` that none of `inputs` has read or reports.

    With `skips_others`, the user has said that files which are no manifests may be skipped.
    """
    named = [
        file
        for file in files
        if not (file.is_from_folder_or_archive or file.skip_reason or tool_for(file.name))
        and (not skips_others or is_manifest(file.content))
    ]
    if not named:
        return
    read = _real_paths(name for manifests in inputs for name in manifests.content_by_file)
    reported: set[str] = set()
    for manifests in inputs:
        reported |= _real_paths(entry.source.file for entry in manifests.skipped_inputs)
        reported |= _real_paths(entry.source.file for entry in manifests.unrendered)
    for file in named:
        path = os.path.realpath(file.name)
        if path in reported:
            continue
        source = Source(file.name, 1, 1)
        if error := find_read_error(file):
            why = error.message.removeprefix(file.name).lstrip(":, ")
            remedy = "correct or render it, or do not name it if it is not deployed"
            yield SkippedInput("file", "", file.name, source, why, remedy)
        elif path not in read and is_manifest(file.content):
            why = "the kustomization or chart around it does not include it"
            remedy = "include it there, or check it alone"
            yield SkippedInput("file", "", file.name, source, why, remedy)


def _real_paths(names: Iterable[str]) -> set[str]:
    return set(map(os.path.realpath, set(names)))
