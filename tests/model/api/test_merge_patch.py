"""Merge patches (RFC 7386), and pointers that a JSON patch must not follow."""

import pytest

from kschedx.model.api.json_patch import merge_patch_between, merge_patched, patched_document


def test_null_removes_a_field_at_any_depth():
    patch = {"a": {"b": None}, "new": {"c": None, "d": 1}}

    assert merge_patched({"a": {"b": 1, "c": 2}}, patch) == {"a": {"c": 2}, "new": {"d": 1}}


def test_a_merge_patch_has_only_what_differs_and_leads_to_the_new_value():
    old = {"a": {"b": 1, "c": 2}, "items": [1, 2], "same": 0}
    new = {"a": {"c": 2}, "items": [1], "same": 0}

    patch = merge_patch_between(old, new)

    assert patch == {"a": {"b": None}, "items": [1]}
    assert merge_patched(old, patch) == new


def test_null_and_absent_need_no_patch():
    assert merge_patch_between({"a": None}, {"b": None}) == {}


@pytest.mark.parametrize("op", ["add", "remove", "replace"])
@pytest.mark.parametrize("path", ["/items/[web]", "/items/[web]/name", "/items/web", "/null/a"])
def test_a_json_patch_with_a_path_that_does_not_exist_has_no_result(op, path):
    document = {"items": [{"name": "web"}], "null": None}

    assert patched_document(document, [{"op": op, "path": path, "value": 1}]) is None
