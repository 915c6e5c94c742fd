"""Sorts folders of plain manifests into environments, such as `k8s/prod` and `k8s/test`.

Two folders are *rivals* if they define the same object differently. One cluster cannot have both:
if `kschedx check` read them together, the later definition would hide the faults of the earlier
one. So rivals go into different environments, and each environment is checked as its own cluster.

The files of one folder, such as `dev.yaml` and `live.yaml`, are sorted in the same way. The
functions here then get files in the place of folders.
"""

from collections.abc import Hashable, Mapping, Sequence
from itertools import combinations
from posixpath import commonpath
from typing import Any

from kschedx.base.record import Record


class Environment(Record):
    """Folders that can be deployed to one cluster."""

    name: str
    """The folder that distinguishes this environment from the others, such as "k8s/prod"."""
    paths: frozenset[str]


def find_environments(objects: Mapping[str, Mapping[Hashable, Any]]) -> list[Environment]:
    """Return the environments of some folders; an empty list if no two folders are rivals.

    `objects` has the manifests of each folder, by a key that identifies the object.
    """
    rivals = _find_rivals(objects)
    if not rivals:
        return []
    # A folder with rivals joins the nearest group that has none of them, or starts a new group.
    groups: list[list[str]] = []
    for folder in sorted(rivals):
        compatible = [group for group in groups if rivals[folder].isdisjoint(group)]
        if compatible:
            _nearest_groups(folder, compatible)[0].append(folder)
        else:
            groups.append([folder])
    # A folder without rivals, such as `k8s/common`, goes to all groups that are equally near.
    shared = {folder: _nearest_groups(folder, groups) for folder in objects if folder not in rivals}
    result = []
    for group in groups:
        shared_folders = (folder for folder, nearest in shared.items() if group in nearest)
        result.append(
            Environment(_environment_name(group, groups), frozenset((*group, *shared_folders)))
        )
    return result


def _find_rivals(objects: Mapping[str, Mapping[Hashable, Any]]) -> dict[str, set[str]]:
    """Return the rivals of each folder that has any."""
    folders_by_key: dict[Hashable, list[str]] = {}
    for folder, folder_objects in objects.items():
        for key in folder_objects:
            folders_by_key.setdefault(key, []).append(folder)
    rivals: dict[str, set[str]] = {}
    for key, folders in folders_by_key.items():
        for first, second in combinations(folders, 2):
            if objects[first][key] != objects[second][key]:
                rivals.setdefault(first, set()).add(second)
                rivals.setdefault(second, set()).add(first)
    return rivals


def _nearest_groups(folder: str, groups: Sequence[list[str]]) -> list[list[str]]:
    """Return the groups that have a folder with the longest path prefix in common with `folder`."""
    depths = [max(_common_depth(folder, member) for member in group) for group in groups]
    deepest = max(depths)
    return [group for group, depth in zip(groups, depths, strict=True) if depth == deepest]


def _common_depth(first: str, second: str) -> int:
    """Return how many leading path segments two folders have in common."""
    common = commonpath((first, second))
    return common.count("/") + 1 if common else 0


def _environment_name(group: list[str], groups: Sequence[list[str]]) -> str:
    """Return the group's common parent folder, or its first folder if other groups share that."""
    parent = commonpath(group)
    other_folders = (folder for other in groups if other is not group for folder in other)
    holds_other_groups = any(commonpath((parent, folder)) == parent for folder in other_folders)
    return group[0] if holds_other_groups else parent
