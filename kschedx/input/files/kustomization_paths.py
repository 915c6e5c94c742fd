"""The fields of a kustomization that name files and folders.

They show which files of a repository belong to a kustomization, without running kustomize. The
field names here are in lower case and are compared that way, because kustomize, like Go's JSON
decoder, ignores the case of keys. In all functions, `value` is a parsed kustomization.yaml, or a
mapping inside one.

Upstream: kustomize api/types/kustomization.go and api/internal/builtins (v5.8.1).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

RESOURCE_FIELDS: Final = ("resources", "bases", "components")
"""The fields that list manifests, or the folders of other kustomizations."""
PLUGIN_FIELDS: Final = ("generators", "transformers", "validators")
"""The fields that list the configurations of plugins, as files or folders."""
FILE_FIELDS: Final = ("crds", "configurations", "patchesstrategicmerge", "patches")
"""The fields whose strings name files, and never folders."""
PLUGIN_FILE_FIELDS: Final = ("path", "paths", "files", "envs", "env", "targetfilepath")
"""The fields that name files inside the settings of a patch, generator or other plugin."""
_CHART_FILE_FIELDS: Final = ("valuesfile", "additionalvaluesfiles")
"""The fields that name files inside an entry of helmCharts."""
_MAPPING_FIELDS: Final = (
    "patches",
    "patchesjson6902",
    "replacements",
    "openapi",
    "configmapgenerator",
    "secretgenerator",
)
"""The fields whose entries are mappings that name files in `PLUGIN_FILE_FIELDS`."""


def strings_in_fields(value: Mapping[str, Any], keys: Sequence[str]) -> Iterator[str]:
    """Yield the non-empty strings in the fields `keys`.

    A generator's `files` may have entries of the form "key=path". Only the path is yielded.
    """
    for key, entry in _entries(value, keys):
        if isinstance(entry, str) and entry:
            yield entry.rpartition("=")[2] if key == "files" else entry


def mappings_in_fields(
    value: Mapping[str, Any], keys: Sequence[str] = _MAPPING_FIELDS
) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield (field, mapping) for each mapping in the fields `keys`, such as a generator."""
    return ((key, entry) for key, entry in _entries(value, keys) if isinstance(entry, dict))


def _entries(value: Mapping[str, Any], keys: Sequence[str]) -> Iterator[tuple[str, Any]]:
    """Yield (field in lower case, entry) for each entry. A field that is no list has one entry."""
    for written_key, content in value.items():
        key = str(written_key).casefold()
        if key not in keys:
            continue
        entries = content if isinstance(content, list) else [content]
        for entry in entries:
            yield key, entry


def included_folders(value: Mapping[str, Any]) -> Iterator[str]:
    """Yield the entries that may name the folder of another kustomization."""
    return strings_in_fields(value, (*RESOURCE_FIELDS, *PLUGIN_FIELDS))


def included_files(value: Mapping[str, Any]) -> Iterator[str]:
    """Yield the entries that may name a file."""
    yield from strings_in_fields(value, (*RESOURCE_FIELDS, *PLUGIN_FIELDS, *FILE_FIELDS))
    for _, settings in mappings_in_fields(value, (*_MAPPING_FIELDS, "helmcharts")):
        yield from strings_in_fields(settings, (*PLUGIN_FILE_FIELDS, *_CHART_FILE_FIELDS))
