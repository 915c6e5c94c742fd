"""The fields of a kustomization that name files and folders.

Their names are in lower case, because Go ignores the case of a key.

Upstream: kustomize api/types/kustomization.go and api/internal/builtins (v5.8.1).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

RESOURCES: Final = ("resources", "bases", "components")
PLUGINS: Final = ("generators", "transformers", "validators")
FILES: Final = ("crds", "configurations", "patchesstrategicmerge", "patches")
FILES_OF_PLUGIN: Final = ("path", "paths", "files", "envs", "env", "targetfilepath")
_FILES_OF_CHART: Final = ("valuesfile", "additionalvaluesfiles")
_WITH_FILES: Final = (
    *("patches", "patchesjson6902", "replacements", "openapi"),
    *("configmapgenerator", "secretgenerator"),
)


def texts_in(value: Mapping[str, Any], keys: Sequence[str]) -> Iterator[str]:
    """Yield the strings of these fields. Of a generator's "key=path", only the path is yielded."""
    for key, entry in _entries(value, keys):
        if isinstance(entry, str) and entry:
            yield entry.rpartition("=")[2] if key == "files" else entry


def settings_in(
    value: Mapping[str, Any], keys: Sequence[str] = _WITH_FILES
) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield the patches and generators, whose FILES_OF_PLUGIN name files, each with its field."""
    return ((key, entry) for key, entry in _entries(value, keys) if isinstance(entry, dict))


def _entries(value: Mapping[str, Any], keys: Sequence[str]) -> Iterator[tuple[str, Any]]:
    for written, entries in value.items():
        if (key := str(written).casefold()) in keys:
            yield from ((key, e) for e in (entries if isinstance(entries, list) else [entries]))


def included_folders(value: Mapping[str, Any]) -> Iterator[str]:
    """Yield the entries that may name the folder of another kustomization."""
    return texts_in(value, (*RESOURCES, *PLUGINS))


def included_files(value: Mapping[str, Any]) -> Iterator[str]:
    """Yield the entries that may name a file."""
    yield from texts_in(value, (*RESOURCES, *PLUGINS, *FILES))
    for _, settings in settings_in(value, (*_WITH_FILES, "helmcharts")):
        yield from texts_in(settings, (*FILES_OF_PLUGIN, *_FILES_OF_CHART))
