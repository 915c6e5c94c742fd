"""Layouts of support bundles: which of their files hold objects, and of which kind.

These layouts are recognised by their paths: OpenShift's must-gather and Insights archive, support
bundles of Troubleshoot and of Harvester and Longhorn, results of Sonobuoy, and `kubectl
cluster-info dump`. A list that states its kind is known by that, wherever it is. Other files that
cannot hold objects for scheduling, such as logs, are skipped.
"""

import json
from collections.abc import Callable, Iterable, Mapping
from pathlib import PurePosixPath
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.snapshot import VERSION

_MUST_GATHER: Final = "cluster-scoped-resources"
_TROUBLESHOOT: Final = "cluster-resources"
_CLUSTER_VERSION: Final = ("cluster-info", "cluster_version.json")
_QUERIES: Final = ("meta", "query-time.json")
START_BYTES: Final = 256
"""How much of a file is needed to tell which kind it lists."""
_TYPE_FIELD: Final = lazy_compile(rb'[\s{,-]*+"?(kind|apiVersion)"?:\s*+"?([\w./-]++)"?')
_CORE: Final = "core"
_KINDS: Final[Mapping[tuple[str, str], Kind]] = {
    (group or _CORE, kind.plural): kind for kind in kinds.ALL for group in kind.groups
}
"""Kinds by (API group, plural resource name)."""
_GROUPS: Final = frozenset(group for group, _ in _KINDS)
_BY_PLURAL: Final = {kind.plural: kind for kind in reversed(list(_KINDS.values()))}
"""Kinds by plural resource name.

If several kinds have the same plural, such as "jobs", the first one defined is used, as in kubectl.
"""
_OTHER_WORDS: Final[Mapping[str, str]] = {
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
"""A function that derives the kind and namespace from a file's path in a support bundle."""


def _stem(file: str) -> str:
    return file.partition(".")[0]


def _must_gather(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in an OpenShift must-gather.

    Paths are "cluster-scoped-resources/GROUP/KIND..." or "namespaces/NAME/GROUP/KIND...".
    """
    for place, part in enumerate(parts):
        if part == _MUST_GATHER:
            return _place_by_group(parts[place + 1 :], "")
        if part == "namespaces" and _GROUPS.intersection(parts[place + 2 : place + 3]):
            return _place_by_group(parts[place + 2 :], parts[place + 1])
    return None


def _place_by_group(parts: tuple[str, ...], namespace: str) -> BundleEntry | None:
    """Return the kind and namespace for a path "GROUP/KIND.yaml" or "GROUP/KIND/NAME.yaml"."""
    if len(parts) not in (2, 3):
        return None
    kind = _KINDS.get((parts[0], _stem(parts[1])))
    return None if kind is None else BundleEntry(kind, namespace)


def _insights(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in an archive of OpenShift Insights.

    It has one file for each object, such as "config/pod/NAMESPACE/NAME.json".
    """
    match parts[-4:]:
        case (*_, "config", "node", _):
            return _by_word("nodes", "")
        case ("config", "pod", namespace, _):
            return _by_word("pods", namespace)
        case ("config", "storage", "storageclasses", _):
            return _by_word("storageclasses", "")
    return None


def _troubleshoot(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in a Troubleshoot support bundle.

    Paths are "cluster-resources/KIND.json" or "cluster-resources/KIND/NAMESPACE.json".
    """
    if _TROUBLESHOOT not in parts[:-1] or parts[-1].endswith("-errors.json"):
        return None
    match parts[parts.index(_TROUBLESHOOT) + 1 :]:
        case (file,):
            word = _stem(file)
            namespace = ""
        case (word, file):
            namespace = _stem(file)
        case _:
            return None
    return _by_word(word, namespace)


def _harvester(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in a Harvester or Longhorn support bundle.

    Paths are "yamls/cluster/GROUP/VERSION/KIND.yaml" or "yamls/namespaced/NAMESPACE/...".
    """
    rest = parts[parts.index("yamls") + 1 :] if "yamls" in parts else ()
    namespace = ""
    if rest[:1] == ("namespaced",) and len(rest) > 1:
        rest, namespace = rest[1:], rest[1]
    match rest[1:]:
        case (_, file):
            return _place_by_group((_CORE, file), namespace)
        case (group, _, file):
            return _place_by_group((group, file), namespace)
    return None


def _sonobuoy(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in the results of Sonobuoy.

    Paths are "resources/cluster/GROUP_VERSION_KIND.json" or "resources/ns/NAMESPACE/...".
    """
    match parts[parts.index("resources") + 1 :] if "resources" in parts else ():
        case ("cluster", file):
            namespace = ""
        case ("ns", namespace, file):
            pass
        case _:
            return None
    group, _, kind = file.partition("_")
    return _place_by_group((group, kind.partition("_")[2]), namespace)


def _cluster_info(parts: tuple[str, ...]) -> BundleEntry | None:
    """Return the kind and namespace for a path in a `kubectl cluster-info dump`.

    Paths are "nodes.json" or "NAMESPACE/KIND.json".
    """
    kind = _by_word(_stem(parts[-1]), "")
    if kind is None or not kind.kind.namespaced:
        return kind
    return BundleEntry(kind.kind, parts[-2]) if len(parts) > 1 else None


def _by_word(word: str, namespace: str) -> BundleEntry | None:
    kind = _BY_PLURAL.get(_OTHER_WORDS.get(word, word))
    return None if kind is None else BundleEntry(kind, namespace)


def _layout(paths: Iterable[tuple[str, ...]]) -> Layout | None:
    """Detect a bundle's layout from its paths. Return None if they are not a known bundle."""
    ends = {parts[-1] for parts in paths}
    folders = {pair for parts in paths for pair in zip(("", *parts), parts[:-1], strict=False)}
    names = {name for _, name in folders}
    if _TROUBLESHOOT in names:
        return _troubleshoot
    if ("config", "clusteroperator") in folders:  # it may have a must-gather's folders too
        return _insights
    if _MUST_GATHER in names:
        return _must_gather
    if ("yamls", "cluster") in folders or ("yamls", "namespaced") in folders:
        return _harvester
    if ("resources", "cluster") in folders and ("resources", "ns") in folders:
        return _sonobuoy
    if any(_stem(end) == "replication-controllers" for end in ends):
        return _cluster_info
    return None


def _stated_kind(start: bytes) -> Kind | None:
    """Return the kind of a file that begins as a list of the API server, such as a PodList.

    Single objects and plain Lists do not count: in a bundle, they may be manifests.
    """
    first = _TYPE_FIELD.match(start)
    second = first and _TYPE_FIELD.match(start, first.end())
    stated = {each[1]: each[2].decode() for each in (first, second) if each}
    name = stated.get(b"kind", "")
    version = stated.get(b"apiVersion")
    is_list = name.endswith("List")
    return kinds.kind_of(version, name.removesuffix("List")) if version and is_list else None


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
        self._layout = _layout(self._parts.values()) if bundle else None
        stated = ((path, _stated_kind(start_of(path))) for path in self._parts if self._layout)
        self._stated = {path: kind for path, kind in stated if kind}

    def relevant(self) -> list[str]:
        """Return the paths that may hold objects, in the given order."""
        if self._layout is None:
            return list(self._parts)
        return [
            path
            for path in self._parts
            if self._kind(path) or self._states_version(path) or self._states_queries(path)
        ]

    def place(self, path: str) -> BundleEntry | None:
        """Return the kind and namespace that the file's path implies, unless its text differs."""
        place = None if self._layout is None else self._layout(self._parts[path])
        return place if place and self._stated.get(path, place.kind) is place.kind else None

    def listed(self, path: str, text: bytes) -> tuple[BundleEntry, ...]:
        """Return the lists that a file shows to be whole, even if they are empty."""
        if self._states_queries(path):
            return _answered_queries(text)
        return tuple(filter(None, [self.place(path)]))

    def content(self, path: str, text: bytes) -> bytes:
        """Return the text to parse for a file of the support bundle.

        This is usually `text` itself, with three exceptions. The cluster's version file is
        converted to an empty List with a version annotation. A record of queries has no objects. A
        file of ConfigMaps is treated as empty if kschedx needs none of them.
        """
        kind = self._kind(path)
        only = kind.only if kind is not None else ()
        if self._states_queries(path) or (only and not any(name.encode() in text for name in only)):
            return b""
        return _version_list(text) if self._states_version(path) else text

    def _kind(self, path: str) -> Kind | None:
        place = self.place(path)
        return place.kind if place else self._stated.get(path)

    def _states_queries(self, path: str) -> bool:
        return self._layout is _sonobuoy and self._parts[path][-2:] == _QUERIES

    def _states_version(self, path: str) -> bool:
        return self._layout is _troubleshoot and self._parts[path][-2:] == _CLUSTER_VERSION


def _answered_queries(content: bytes) -> tuple[BundleEntry, ...]:
    """Return the lists that Sonobuoy has asked for without an error. It saves no empty list."""
    asked: dict[BundleEntry | None, bool] = {}
    try:
        for query in json.loads(content):
            entry = _by_word(query["queryobj"].lower(), str(query.get("namespace", "")))
            # A query does not name its group, so the failure of any with that plural counts.
            asked[entry] = asked.get(entry, True) and "error" not in query
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        return ()
    return tuple(
        entry
        for entry, is_answered in asked.items()
        if entry and is_answered and not entry.kind.custom
        if entry.kind.namespaced == bool(entry.namespace)
    )


def _version_list(content: bytes) -> bytes:
    """Convert a bundle's version file to an empty List with a version annotation, or to b""."""
    try:
        version = json.loads(content)["string"]
    except (ValueError, KeyError, TypeError, RecursionError):
        return b""
    if not isinstance(version, str):
        return b""
    metadata = {"annotations": {VERSION: version}}
    return json.dumps(
        {"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": []}
    ).encode()
