"""Values that an API server accepts although their type differs, and values that it rejects."""

import json
from typing import Any

import msgspec
import pytest

from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment

CONVERTED: dict[str, tuple[Any, Any]] = {
    "nothing to do": ({"metadata": {"name": "a"}}, {"metadata": {"name": "a"}}),
    "unknown fields are ignored": ({"more": 1, "spec": {"invented": None}}, {"spec": {}}),
    "null fields are unset": (
        {"metadata": {"name": None, "uid": "1"}, "spec": None},
        {"metadata": {"uid": "1"}},
    ),
    "null in a list is an empty element": (
        {"spec": {"containers": [None, {"name": "c"}]}},
        {"spec": {"containers": [{}, {"name": "c"}]}},
    ),
    "null in a list of strings is an empty string": (
        {"metadata": {"finalizers": ["a", None]}},
        {"metadata": {"finalizers": ["a", ""]}},
    ),
    "null in a map of strings is an empty string": (
        {"metadata": {"labels": {"a": None}}},
        {"metadata": {"labels": {"a": ""}}},
    ),
    "null in a map of quantities is zero": (
        {"spec": {"overhead": {"cpu": None}}},
        {"spec": {"overhead": {"cpu": 0}}},
    ),
    "null in an optional object": (
        {"spec": {"affinity": {"nodeAffinity": None}}},
        {"spec": {"affinity": {}}},
    ),
    "words in place of booleans": (
        {"spec": {"hostNetwork": "Yes", "nodeName": "no"}},
        {"spec": {"hostNetwork": True, "nodeName": "no"}},
    ),
}


@pytest.mark.parametrize(("value", "expected"), CONVERTED.values(), ids=CONVERTED.keys())
def test_values_are_converted_as_the_api_server_does(value: Any, expected: Any) -> None:
    assert json.loads(msgspec.json.encode(convert(value, Pod))) == expected


def test_int_or_string_field_accepts_numbers_and_percentages() -> None:
    rolling = {"maxSurge": "25%", "maxUnavailable": 1}
    value = {"spec": {"strategy": {"rollingUpdate": rolling}, "paused": None}}

    strategy = convert(value, Deployment).spec.strategy
    assert msgspec.to_builtins(strategy.rolling_update) == rolling


WRONG: dict[str, tuple[Any, str]] = {
    "the object itself": ([], "expected an object, found a list"),
    "a field": (
        {"spec": {"priority": "x"}},
        "spec.priority: expected an integer, found a string",
    ),
    "a fraction": (
        {"spec": {"priority": 1.5}},
        "spec.priority: expected an integer, found a number",
    ),
    "in a list": (
        {"spec": {"containers": [{}, {"name": 1}]}},
        "spec.containers[1].name: expected a string, found a number",
    ),
    "in a map": (
        {"metadata": {"labels": {"a": "b", "c.d/e": False}}},
        "metadata.labels[c.d/e]: expected a string, found a boolean",
    ),
    "a list for a quantity": (
        {"spec": {"overhead": {"cpu": []}}},
        "spec.overhead.cpu: expected a number or a string, found a list",
    ),
    "not a quantity": (
        {"spec": {"containers": [{"resources": {"limits": {"a.b/c": "1 each"}}}]}},
        "spec.containers[0].resources.limits[a.b/c]: '1 each' is not a quantity",
    ),
    "not a boolean": (
        {"spec": {"hostNetwork": "maybe"}},
        "spec.hostNetwork: expected a boolean, found a string",
    ),
}


@pytest.mark.parametrize(("value", "expected"), WRONG.values(), ids=WRONG.keys())
def test_wrong_type_names_the_field(value: Any, expected: str) -> None:
    with pytest.raises(WrongTypeError) as refused:
        convert(value, Pod)

    assert str(refused.value) == expected


def test_fraction_in_an_int_or_string_field_is_an_error() -> None:
    value = {"spec": {"strategy": {"rollingUpdate": {"maxSurge": 0.5}}}}

    with pytest.raises(WrongTypeError, match="expected an integer or a string, found a number"):
        convert(value, Deployment)


@pytest.mark.parametrize("quantity", ["1", "-1", "1e3", "0.5Gi", 3, -0.5, 1e300, "9999999999E"])
def test_valid_quantity_is_kept(quantity: Any) -> None:
    overhead = {"cpu": quantity}

    assert convert({"spec": {"overhead": overhead}}, Pod).spec.overhead == overhead


@pytest.mark.parametrize("quantity", ["", "x", "1 Gi", "1e9999999999"])
def test_invalid_quantity_is_an_error(quantity: str) -> None:
    with pytest.raises(WrongTypeError, match="is not a quantity"):
        convert({"spec": {"overhead": {"cpu": quantity}}}, Pod)
