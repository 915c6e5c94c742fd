"""A compiled selector and one device."""

import pytest

from kschedx.model.cel.errors import EvaluationError
from kschedx.model.cel.explain import DecidingPart
from kschedx.model.cel.selector import CelDevice, compile_selector


def test_a_device_with_an_unreadable_attribute_fails_and_is_explained() -> None:
    device = CelDevice(driver="gpu.example.com", attributes={"model": "a", "index": None})
    selector = compile_selector('device.driver == "gpu.example.com"', 35)
    problem = "attribute index: unsupported attribute value"

    with pytest.raises(EvaluationError, match=problem):
        selector.matches(device)
    assert selector.decided_by(device) == DecidingPart(selector.expression, None, problem)


@pytest.mark.parametrize("index", ["1.0/0.0", "0.0/0.0"])
def test_list_index_that_is_not_finite_is_an_evaluation_error(index: str) -> None:
    with pytest.raises(EvaluationError, match="unsupported index type"):
        compile_selector(f"[1][dyn({index})] == 1", 35).matches(CelDevice(driver="a"))


def test_early_year_is_padded_in_a_timestamp_with_a_fraction() -> None:
    text = '"0001-01-01T00:00:00.5Z"'
    selector = compile_selector(f"string(timestamp({text})) == {text}", 35)

    assert selector.matches(CelDevice(driver="a"))


def test_uint_may_have_thousands_of_leading_zeros() -> None:
    selector = compile_selector(f'uint("{"0" * 5000}1") == 1u', 35)

    assert selector.matches(CelDevice(driver="a"))
