"""Merging of a manifest into a stored object.

Fields that the manifest omits are not removed here, but in field_sets.py.

Upstream: apimachinery pkg/util/strategicpatch/patch.go, CreateThreeWayMergePatch (v0.35.4); the
merge keys are those of api/core/v1/types.go.
Differences: `$patch` and other directives in a manifest are ignored.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

Value = dict[str, Any]

MERGE_KEYS: Final[Mapping[str, tuple[str, ...]]] = {
    "containers": ("name",),
    "initContainers": ("name",),
    "ephemeralContainers": ("name",),
    "env": ("name",),
    "ports": ("containerPort", "protocol"),
    "volumeMounts": ("mountPath",),
    "volumeDevices": ("devicePath",),
    "volumes": ("name",),
    "resourceClaims": ("name",),
    "schedulingGates": ("name",),
    "imagePullSecrets": ("name",),
    "hostAliases": ("ip",),
    "topologySpreadConstraints": ("topologyKey", "whenUnsatisfiable"),
}
"""The lists that are merged item by item, each with the fields that identify an item.

All other lists are replaced as a whole.
"""
_RETAIN_KEYS: Final = frozenset({"strategy", "volumes", "resourceClaims"})
"""Fields in which a client-side apply drops every key that the manifest omits."""
ATOMIC_MAPS: Final = frozenset({"nodeSelector", "selector"})
"""Maps that a server-side apply replaces as a whole."""


def merge_manifest(new: Any, live: Any, field: str = "", *, client_side: bool) -> Any:
    """Merge the manifest's value `new` into the stored value `live`.

    A null in `new` removes the field. There is one exception: a server-side apply ignores the null
    if the field is a map or list that is merged item by item.
    """
    if new is None and not client_side and has_parts(live, field):
        return live
    if isinstance(new, dict):
        stored = live if isinstance(live, dict) else {}
        parts = {k: merge_manifest(new[k], stored.get(k), k, client_side=client_side) for k in new}
        if field not in (_RETAIN_KEYS if client_side else ATOMIC_MAPS):
            parts = {**stored, **parts}
        return {key: part for key, part in parts.items() if part is not None}
    if isinstance(new, list) and isinstance(live, list) and field in MERGE_KEYS:
        return _list(new, live, field, client_side=client_side)
    return new


def has_parts(value: Any, field: str) -> bool:
    """Return whether a server-side apply merges this value instead of replacing it."""
    return field in MERGE_KEYS or (isinstance(value, dict) and field not in ATOMIC_MAPS)


def _list(new: Sequence[Any], live: Sequence[Any], field: str, *, client_side: bool) -> list[Any]:
    stored = _index_by_merge_key(live, field)
    stated = {
        key: merge_manifest(item, stored.get(key), field, client_side=client_side)
        for key, item in _index_by_merge_key(new, field).items()
    }
    if client_side and list(stated.values()) != live:
        # kubectl puts items whose first key is the same next to each other, such as two ports 53.
        first = {key[0]: number for number, key in reversed(list(enumerate(stated)))}
        stated = dict(sorted(stated.items(), key=lambda item: first[item[0][0]]))
    others = [key for key in stored if key not in stated]
    place = {key: number for number, key in enumerate(stored)}
    items, done = [], 0
    for key, item in stated.items():
        while done < len(others) and place[others[done]] < place.get(key, -1):
            items.append(stored[others[done]])
            done += 1
        items.append(item)
    return [*items, *(stored[key] for key in others[done:])]


def _index_by_merge_key(items: Iterable[Any], field: str) -> dict[tuple[str, ...], Any]:
    """Index list items by their merge key. Duplicate keys are numbered in order."""
    seen: Counter[tuple[str, ...]] = Counter()
    keyed = {}
    for item in items:
        key = identity(item, MERGE_KEYS[field])
        seen[key] += 1
        keyed[*key, str(seen[key])] = item
    return keyed


def identity(item: Any, names: Iterable[str]) -> tuple[str, ...]:
    """Return the values of a list item's merge key fields."""
    if not isinstance(item, dict):
        return (str(item),)
    return tuple(str(item.get(name, "TCP" if name == "protocol" else None)) for name in names)
