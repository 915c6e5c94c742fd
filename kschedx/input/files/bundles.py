"""Layouts of support bundles: which of their files hold objects, and of which kind.

A user can pass a whole bundle to `-f`. Most of its files are irrelevant, and the objects in the
others may not state their kind, so the path has to tell: "cluster-resources/pods/shop.json" has
the pods of the namespace shop. `BundleTree` detects the layout and answers this for each file.

These layouts are recognised: OpenShift's must-gather and Insights archive, support bundles of
Troubleshoot and of Harvester and Longhorn, results of Sonobuoy, and `kubectl cluster-info dump`. A
file that begins as a typed list, such as a PodList, is read wherever it is in a bundle.
"""

import json
from collections.abc import Callable, Iterable, Mapping
from pathlib import PurePosixPath
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.input.files.saved_annotations import VERSION
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.kinds import Kind

_MUST_GATHER_FOLDER: Final = "cluster-scoped-resources"
_TROUBLESHOOT_FOLDER: Final = "cluster-resources"
_VERSION_FILE: Final = ("cluster-info", "cluster_version.json")
"""The end of the path of the file in which Troubleshoot saves the cluster's version."""
_QUERIES_FILE: Final = ("meta", "query-time.json")
"""The end of the path of the file in which Sonobuoy records its requests to the API server."""
START_BYTES: Final = 256
"""The number of bytes at the start of a file that are needed to tell which kind it lists."""
_TYPE_FIELD: Final = lazy_compile(rb'[\s{,-]*+"?(kind|apiVersion)"?:\s*+"?([\w./-]++)"?')
"""Matches a `kind` or `apiVersion` field in JSON or YAML, and captures its key and its value."""
_CORE: Final = "core"
"""The name that bundles use for the core API group, whose real name is empty."""
_KINDS: Final[Mapping[tuple[str, str], Kind]] = frozendict() | {
    (group or _CORE, kind.plural): kind for kind in kinds.ALL for group in kind.groups
}
"""Kinds by (API group, plural resource name)."""
_GROUPS: Final = frozenset(group for group, _ in _KINDS)
_BY_PLURAL: Final = frozendict() | {kind.plural: kind for kind in reversed(list(_KINDS.values()))}
"""Kinds by plural resource name.

If several kinds have the same plural, such as "jobs", the first one defined is used, as in kubectl.
"""
_RESOURCE_ALIASES: Final[Mapping[str, str]] = frozendict() | {
    "pod-disruption-budgets": "poddisruptionbudgets",
    "pvcs": "persistentvolumeclaims",
    "pvs": "persistentvolumes",
    "replication-controllers": "replicationcontrollers",
    "resource-quota": "resourcequotas",
    "storage-classes": "storageclasses",
}
"""Non-standard resource names that some bundle tools use, with the standard plural of each."""


class BundleEntry(Record):
    """The kind and namespace of the objects in a bundle's file, according to its path."""

    kind: Kind
    namespace: str
    """Namespace of the objects; empty for cluster-scoped objects."""


Layout = Callable[[tuple[str, ...]], BundleEntry | None]
"""A function that derives the kind and namespace from the parts of a file's path in a bundle.

It returns None if the path does not name a kind that kschedx reads.
"""


def _stem(file: str) -> str:
    return file.partition(".")[0]


def _must_gather_entry(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in an OpenShift must-gather.

    Paths are "cluster-scoped-resources/GROUP/KIND..." or "namespaces/NAME/GROUP/KIND...".
    """
    for index, part in enumerate(parts):
        rest = parts[index + 1 :]
        if part == _MUST_GATHER_FOLDER:
            return _entry_by_group(rest, namespace="")
        if part == "namespaces" and len(rest) > 1 and rest[1] in _GROUPS:
            return _entry_by_group(rest[1:], namespace=rest[0])
    return None


def _entry_by_group(parts: tuple[str, ...], namespace: str) -> BundleEntry | None:
    """Return the kind and namespace for a path "GROUP/KIND.yaml" or "GROUP/KIND/NAME.yaml"."""
    if len(parts) not in (2, 3):
        return None
    kind = _KINDS.get((parts[0], _stem(parts[1])))
    return None if kind is None else BundleEntry(kind, namespace)


def _insights_entry(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in an archive of OpenShift Insights.

    It has one file for each object, such as "config/pod/NAMESPACE/NAME.json".
    """
    match parts[-4:]:
        case (*_, "config", "node", _):
            return _entry_by_resource("nodes", namespace="")
        case ("config", "pod", namespace, _):
            return _entry_by_resource("pods", namespace)
        case ("config", "storage", "storageclasses", _):
            return _entry_by_resource("storageclasses", namespace="")
    return None


def _troubleshoot_entry(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in a Troubleshoot support bundle.

    Paths are "cluster-resources/KIND.json" or "cluster-resources/KIND/NAMESPACE.json".
    """
    if _TROUBLESHOOT_FOLDER not in parts[:-1] or parts[-1].endswith("-errors.json"):
        return None
    match parts[parts.index(_TROUBLESHOOT_FOLDER) + 1 :]:
        case (file,):
            resource = _stem(file)
            namespace = ""
        case (resource, file):
            namespace = _stem(file)
        case _:
            return None
    return _entry_by_resource(resource, namespace)


def _harvester_entry(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in a Harvester or Longhorn support bundle.

    Paths are "yamls/cluster/GROUP/VERSION/KIND.yaml" or "yamls/namespaced/NAMESPACE/...".
    """
    rest = parts[parts.index("yamls") + 1 :] if "yamls" in parts else ()
    if len(rest) > 1 and rest[0] == "namespaced":
        namespace = rest[1]
        resource_path = rest[2:]
    else:
        namespace = ""
        resource_path = rest[1:]
    match resource_path:
        case (_, file):  # The core group has only a folder for its version.
            return _entry_by_group((_CORE, file), namespace)
        case (group, _, file):
            return _entry_by_group((group, file), namespace)
    return None


def _sonobuoy_entry(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in the results of Sonobuoy.

    Paths are "resources/cluster/GROUP_VERSION_KIND.json" or "resources/ns/NAMESPACE/...".
    """
    if "resources" not in parts:
        return None
    match parts[parts.index("resources") + 1 :]:
        case ("cluster", file):
            namespace = ""
        case ("ns", namespace, file):
            pass
        case _:
            return None
    group, _, version_and_kind = file.partition("_")
    _, _, kind_file = version_and_kind.partition("_")
    return _entry_by_group((group, kind_file), namespace)


def _cluster_info_entry(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in a `kubectl cluster-info dump`.

    Paths are "nodes.json" or "NAMESPACE/KIND.json".
    """
    entry = _entry_by_resource(_stem(parts[-1]), namespace="")
    if entry is None or not entry.kind.namespaced:
        return entry
    return BundleEntry(entry.kind, parts[-2]) if len(parts) > 1 else None


def _entry_by_resource(resource: str, namespace: str) -> BundleEntry | None:
    """Return the entry for a resource name such as "pods" or "pvcs"; None if it is unknown."""
    kind = _BY_PLURAL.get(_RESOURCE_ALIASES.get(resource, resource))
    return None if kind is None else BundleEntry(kind, namespace)


def _detect_layout(paths: Iterable[tuple[str, ...]]) -> Layout | None:
    """Detect a bundle's layout from its paths. Return None if they are not a known bundle."""
    file_names = {parts[-1] for parts in paths}
    # Each folder as (name of its parent, its own name). The parent of a top folder is "".
    folders = {pair for parts in paths for pair in zip(("", *parts), parts[:-1], strict=False)}
    folder_names = {name for _, name in folders}
    if _TROUBLESHOOT_FOLDER in folder_names:
        return _troubleshoot_entry
    # Insights comes before must-gather, because it may have a must-gather's folders too.
    if ("config", "clusteroperator") in folders:
        return _insights_entry
    if _MUST_GATHER_FOLDER in folder_names:
        return _must_gather_entry
    if ("yamls", "cluster") in folders or ("yamls", "namespaced") in folders:
        return _harvester_entry
    if ("resources", "cluster") in folders and ("resources", "ns") in folders:
        return _sonobuoy_entry
    if any(_stem(name) == "replication-controllers" for name in file_names):
        return _cluster_info_entry
    return None


def _stated_kind(start: bytes) -> Kind | None:
    """Return the kind of the items if a file begins as a typed list, such as a PodList.

    Return None for single objects and plain Lists: in a bundle, they may be manifests.
    """
    first = _TYPE_FIELD.match(start)
    second = first and _TYPE_FIELD.match(start, first.end())
    fields = {match[1]: match[2].decode() for match in (first, second) if match}
    list_kind = fields.get(b"kind", "")
    version = fields.get(b"apiVersion")
    if not version or not list_kind.endswith("List"):
        return None
    return kinds.kind_of(version, list_kind.removesuffix("List"))


class BundleTree:
    """The file paths of a folder or archive, and the bundle layout that they follow, if any."""

    def __init__(
        self, paths: Iterable[str], start_of: Callable[[str], bytes], *, bundle: bool = True
    ) -> None:
        """Take paths that are relative to the root and use forward slashes.

        `start_of` returns the first bytes of a file. If `bundle` is False, no bundle layout is
        detected.
        """
        self._parts = {path: PurePosixPath(path).parts for path in paths}
        self._layout = _detect_layout(self._parts.values()) if bundle else None
        self._stated_kinds: dict[str, Kind] = {}
        """The kind that each file of a bundle states at its start, if it is a typed list."""
        if self._layout is not None:
            for path in self._parts:
                if kind := _stated_kind(start_of(path)):
                    self._stated_kinds[path] = kind

    def relevant_paths(self) -> list[str]:
        """Return the paths that may hold objects, in the given order."""
        if self._layout is None:
            return list(self._parts)
        return [
            path
            for path in self._parts
            if self._kind(path) or self._is_version_file(path) or self._is_queries_file(path)
        ]

    def entry_for(self, path: str) -> BundleEntry | None:
        """Return the kind and namespace that the file's path implies.

        Return None if it implies none, or if the file's text states another kind.
        """
        entry = None if self._layout is None else self._layout(self._parts[path])
        if entry is None or self._stated_kinds.get(path, entry.kind) is not entry.kind:
            return None
        return entry

    def complete_lists(self, path: str, text: bytes) -> tuple[BundleEntry, ...]:
        """Return the kinds and namespaces that, as this file shows, the bundle has in full.

        This tells a namespace without pods from a namespace whose pods were not collected.
        """
        if self._is_queries_file(path):
            return _answered_queries(text)
        entry = self.entry_for(path)
        return () if entry is None else (entry,)

    def content(self, path: str, text: bytes) -> bytes:
        """Return the text to parse for a file of the support bundle.

        This is usually `text` itself, with three exceptions. The cluster's version file is
        converted to an empty List with a version annotation. Sonobuoy's record of queries has no
        objects. A file of ConfigMaps is treated as empty if kschedx needs none of them.
        """
        kind = self._kind(path)
        if self._is_queries_file(path):
            return b""
        needed_names = kind.only_names if kind is not None else ()
        if needed_names and not any(name.encode() in text for name in needed_names):
            return b""
        return _version_as_list(text) if self._is_version_file(path) else text

    def _kind(self, path: str) -> Kind | None:
        entry = self.entry_for(path)
        return entry.kind if entry else self._stated_kinds.get(path)

    def _is_queries_file(self, path: str) -> bool:
        return self._layout is _sonobuoy_entry and self._parts[path][-2:] == _QUERIES_FILE

    def _is_version_file(self, path: str) -> bool:
        return self._layout is _troubleshoot_entry and self._parts[path][-2:] == _VERSION_FILE


def _answered_queries(content: bytes) -> tuple[BundleEntry, ...]:
    """Return the kinds and namespaces that Sonobuoy has listed without an error.

    Sonobuoy saves no file for an empty list, so only its record of queries shows such a list.
    """
    succeeded: dict[BundleEntry | None, bool] = {}
    try:
        for query in json.loads(content):
            entry = _entry_by_resource(query["queryobj"].lower(), str(query.get("namespace", "")))
            # A query does not name its API group, so all queries with that plural must succeed.
            succeeded[entry] = succeeded.get(entry, True) and "error" not in query
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:
        return ()
    answered: list[BundleEntry] = []
    for entry, has_succeeded in succeeded.items():
        if entry is None or not has_succeeded or entry.kind.is_custom:
            continue
        # A query counts only if it names a namespace exactly when the kind is namespaced.
        if entry.kind.namespaced == bool(entry.namespace):
            answered.append(entry)
    return tuple(answered)


def _version_as_list(content: bytes) -> bytes:
    """Convert a bundle's version file to an empty List with a version annotation, or to b""."""
    try:
        version = json.loads(content)["string"]
    except ValueError, KeyError, TypeError, RecursionError:
        return b""
    if not isinstance(version, str):
        return b""
    metadata = {"annotations": {VERSION: version}}
    return json.dumps(
        {"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": []}
    ).encode()
