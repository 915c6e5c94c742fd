"""JSON patches between two values."""

from typing import Any

import msgspec
import pytest

from kschedx.model.api.json_patch import as_merge_patch, diff_documents, json_patch
from kschedx.model.api.pod import PodSpec

TAINTS = [{"key": key, "operator": "Exists"} for key in "abc"]

PATCHES: dict[str, tuple[dict[str, Any], dict[str, Any], list[dict[str, Any]]]] = {
    "nothing changes": ({"hostNetwork": True}, {"hostNetwork": True}, []),
    "a field is added, replaced and removed": (
        {"priority": 1, "hostNetwork": True},
        {"priority": 2, "schedulerName": "mine"},
        [
            {"op": "remove", "path": "/spec/hostNetwork"},
            {"op": "replace", "path": "/spec/priority", "value": 2},
            {"op": "add", "path": "/spec/schedulerName", "value": "mine"},
        ],
    ),
    "keys are escaped": (
        {"nodeSelector": {"a/b~c": "d", "e": "f"}},
        {"nodeSelector": {"e": "f"}},
        [{"op": "remove", "path": "/spec/nodeSelector/a~1b~0c"}],
    ),
    "a list that was not there": (
        {},
        {"tolerations": TAINTS[:1]},
        [{"op": "add", "path": "/spec/tolerations", "value": TAINTS[:1]}],
    ),
    "an item is added at the end": (
        {"tolerations": TAINTS[:1]},
        {"tolerations": TAINTS[:2]},
        [{"op": "add", "path": "/spec/tolerations/-", "value": TAINTS[1]}],
    ),
    "items are removed from the last": (
        {"tolerations": TAINTS},
        {"tolerations": TAINTS[1:2]},
        [
            {"op": "remove", "path": "/spec/tolerations/2"},
            {"op": "remove", "path": "/spec/tolerations/0"},
        ],
    ),
    "an item changes": (
        {"tolerations": TAINTS},
        {"tolerations": [TAINTS[0], {"key": "b", "operator": "Equal"}, TAINTS[2]]},
        [{"op": "replace", "path": "/spec/tolerations/1/operator", "value": "Equal"}],
    ),
    "items change places": (
        {"tolerations": TAINTS},
        {"tolerations": [TAINTS[2], TAINTS[0], TAINTS[1]]},
        [{"op": "move", "from": "/spec/tolerations/2", "path": "/spec/tolerations/0"}],
    ),
}


@pytest.mark.parametrize(("before", "after", "patch"), PATCHES.values(), ids=PATCHES.keys())
def test_json_patch_lists_the_operations_from_old_to_new(
    before: dict[str, Any], after: dict[str, Any], patch: list[dict[str, Any]]
) -> None:
    old, new = msgspec.convert(before, PodSpec), msgspec.convert(after, PodSpec)

    assert list(json_patch(old, new, "/spec")) == patch


@pytest.mark.parametrize(
    ("before", "after", "merge_patch"),
    [
        ({"a/b": 1, "c": 1}, {"a/b": 2, "d": [1]}, {"spec": {"a/b": 2, "c": None, "d": [1]}}),
        ({"items": [{"a": 1}]}, {"items": [{"a": 2}]}, None),  # it would replace the whole list
        ({"items": [1]}, {"items": [1, 2]}, None),
        ({"a": 1}, {"a": {"b": 1}}, None),
    ],
)
def test_merge_patch_is_made_only_if_it_has_the_same_effect(before, after, merge_patch):
    assert as_merge_patch(diff_documents(before, after, "/spec")) == merge_patch
