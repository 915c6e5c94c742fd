"""Reading and writing plain values by an address, a dotted path or a JSON pointer."""

import copy

import pytest

from kschedx.base.nested_values import (
    ABSENT,
    address_of_pointer,
    pointer_to,
    split_pointer,
    text_at,
    value_at,
    with_field,
    with_value_at,
)

SPEC = {
    "containers": [{"name": "log"}, {"name": "web", "image": "web:1"}],
    "nodeSelector": {"example.com/pool": "a", "0": "b"},
    "priority": None,
}


@pytest.mark.parametrize(
    "address",
    [
        ("containers", 1, "image"),
        ("containers", -1, "image"),
        ("containers", "[web]", "image"),
        ("containers", "[1]", "image"),
        "containers.1.image",
    ],
)
def test_each_form_of_an_address_reads_and_writes_the_same_value(address):
    original = copy.deepcopy(SPEC)

    written = with_value_at(original, address, "web:2")

    assert value_at(SPEC, address) == text_at(SPEC, address) == "web:1"
    assert written == SPEC | {"containers": [{"name": "log"}, {"name": "web", "image": "web:2"}]}
    assert original == SPEC


def test_a_dot_after_a_backslash_belongs_to_the_key():
    assert value_at(SPEC, r"nodeSelector.example\.com/pool") == "a"


@pytest.mark.parametrize("path", ["volumes", "containers.2", "containers.name", "priority.value"])
def test_the_default_stands_for_an_absent_value_but_not_for_null(path):
    assert value_at(SPEC, path, ABSENT) is ABSENT
    assert value_at(SPEC, "priority", ABSENT) is None


def test_only_with_field_removes_a_field_for_none_and_then_its_empty_parents():
    document = {"a": {"b": [{"c": 1}]}, "d": 0}

    assert with_value_at(document, "a.b.0.c", None) == {"a": {"b": [{"c": None}]}, "d": 0}
    assert with_value_at(document, "a.b.0.c", ABSENT) == {"a": {"b": [{}]}, "d": 0}
    assert with_field(document, "a.b.0.c", None) == {"d": 0}


def test_with_field_appends_a_missing_item_but_writes_nothing_inside_one():
    item = {"name": "data"}

    assert with_field({}, ("spec", "volumes", "[data]"), item) == {"spec": {"volumes": [item]}}
    assert with_field({}, ("spec", "volumes", "[data]", "emptyDir"), {}) == {}


@pytest.mark.parametrize(
    ("pointer", "address"),
    [
        ("", ()),
        ("/containers/1/image", ("containers", 1, "image")),
        ("/containers/-", ("containers", 2)),
        ("/tolerations/-", ("tolerations", 0)),
        ("/nodeSelector/0", ("nodeSelector", "0")),
        ("/nodeSelector/-", ("nodeSelector", "-")),
        ("/nodeSelector/example.com~1pool", ("nodeSelector", "example.com/pool")),
    ],
)
def test_a_pointer_has_indexes_only_where_the_document_has_no_map(pointer, address):
    assert address_of_pointer(pointer, SPEC) == address


def test_keys_with_special_characters_survive_a_pointer():
    keys = ("a/b", "~1", "")

    assert split_pointer(pointer_to(keys)) == keys
