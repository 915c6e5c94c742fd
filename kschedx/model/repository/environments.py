"""Sorts folders of plain manifests into environments, such as `k8s/prod` and `k8s/test`.

Two folders are rivals if they define the same object differently. One cluster cannot have both, so
a check of them together would miss the faults of the first.
"""

from collections.abc import Hashable, Mapping, Sequence
from itertools import combinations
from posixpath import commonpath
from typing import Any

from kschedx.base.record import Record


class Environment(Record):
    """Folders that can be deployed to one cluster."""

    name: str
    """The folder that tells it from the other environments."""
    folders: frozenset[str]


def environments(objects: Mapping[str, Mapping[Hashable, Any]]) -> list[Environment]:
    """Return the environments, given the objects of each folder; none if no folders are rivals."""
    rivals = _rivals(objects)
    if not rivals:
        return []
    groups: list[list[str]] = []
    for folder in sorted(rivals):
        possible = [group for group in groups if rivals[folder].isdisjoint(group)]
        if possible:
            _nearest(folder, possible)[0].append(folder)
        else:
            groups.append([folder])
    # A folder without rivals, such as `k8s/common`, goes to all groups that are equally near.
    shared = {folder: _nearest(folder, groups) for folder in objects if folder not in rivals}
    found = []
    for group in groups:
        others = (folder for folder, nearest in shared.items() if group in nearest)
        found.append(Environment(_name_of(group, groups), frozenset((*group, *others))))
    return found


def _rivals(objects: Mapping[str, Mapping[Hashable, Any]]) -> dict[str, set[str]]:
    """Return the rivals of each folder that has any."""
    folders_by_key: dict[Hashable, list[str]] = {}
    for folder, own_objects in objects.items():
        for key in own_objects:
            folders_by_key.setdefault(key, []).append(folder)
    rivals: dict[str, set[str]] = {}
    for key, folders in folders_by_key.items():
        for one, other in combinations(folders, 2):
            if objects[one][key] != objects[other][key]:
                rivals.setdefault(one, set()).add(other)
                rivals.setdefault(other, set()).add(one)
    return rivals


def _nearest(folder: str, groups: Sequence[list[str]]) -> list[list[str]]:
    """Return the groups with a folder that shares the most steps of its path with `folder`."""
    steps = [max(_shared_steps(folder, other) for other in group) for group in groups]
    most = max(steps)
    return [group for group, count in zip(groups, steps, strict=True) if count == most]


def _shared_steps(one: str, other: str) -> int:
    shared = commonpath((one, other))
    return shared.count("/") + 1 if shared else 0


def _name_of(group: list[str], groups: Sequence[list[str]]) -> str:
    """Return the folder that holds just this group, or else the first folder of the group."""
    around = commonpath(group)
    others = (folder for other in groups if other is not group for folder in other)
    holds_others = any(commonpath((around, folder)) == around for folder in others)
    return group[0] if holds_others else around
