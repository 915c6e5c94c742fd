"""Quantities as text: short, and different if the amounts differ."""

import pytest

from kschedx.model.api.quantity import (
    canonical_quantity,
    format_amounts,
    format_exact,
    scheduler_amount,
    show_amount,
    show_shortfall,
)

SHOWN: dict[str, tuple[str, str, str]] = {
    "whole cores": ("cpu", "2", "2"),
    "parts of a core": ("cpu", "1500m", "1500m"),
    "a power of two": ("memory", "2Gi", "2Gi"),
    "mebibytes that are no gibibytes": ("memory", "1848Mi", "1848Mi"),
    "many mebibytes": ("memory", "65230Mi", "65230Mi"),
    "few kibibytes": ("memory", "4100Ki", "4100Ki"),
    "kibibytes as a kubelet reports them": ("memory", "8123456Ki", "7933.1Mi"),
    "many of those": ("memory", "65842172Ki", "62.8Gi"),
    "a decimal suffix": ("ephemeral-storage", "18250M", "17.0Gi"),
    "a few bytes": ("memory", "7732", "7732"),
    "huge pages": ("hugepages-2Mi", "8123456Ki", "7933.1Mi"),
    "nothing": ("memory", "0", "0"),
    "less than nothing": ("memory", "-8123456Ki", "-7933.1Mi"),
    "no bytes": ("example.com/gpu", "8123456", "8123456"),
}


@pytest.mark.parametrize(("resource", "quantity", "text"), SHOWN.values(), ids=SHOWN.keys())
def test_quantity_is_shown_in_a_short_form(resource: str, quantity: str, text: str) -> None:
    assert show_amount(resource, scheduler_amount(resource, quantity)) == text


@pytest.mark.parametrize("quantity", ["8123456Ki", "18250M", "2Gi", "7732", "65842176Ki"])
def test_a_manifest_gets_the_exact_amount(quantity: str) -> None:
    value = scheduler_amount("memory", quantity)

    assert scheduler_amount("memory", format_exact("memory", value)) == value


def test_exact_kibibytes_stay_kibibytes() -> None:
    assert format_exact("memory", 8123456 << 10) == "8123456Ki"


def test_different_amounts_look_different() -> None:
    assert format_amounts("memory", 18250000000, 18242267924) == ["18250000000", "18242267924"]
    assert format_amounts("memory", 18250000000, 18250000000) == ["17.0Gi", "17.0Gi"]
    assert format_amounts("memory", 18250000000, 4 << 30) == ["17.0Gi", "4Gi"]


@pytest.mark.parametrize(
    ("resource", "missing", "of", "text"),
    [
        ("memory", 7732076, 18242267924, "7732076 bytes"),
        ("memory", 8123456 << 10, 16 << 30, "7933.1Mi"),
        ("cpu", 5, 4000, "5m"),
        ("example.com/gpu", 1, 8, "1"),
    ],
)
def test_a_small_difference_is_exact(resource: str, missing: int, of: int, text: str) -> None:
    assert show_shortfall(resource, missing, of) == text


@pytest.mark.parametrize(
    ("quantity", "stored"),
    [
        ("3000m", "3"),
        (1.5, "1500m"),
        ("1000", "1k"),
        ("1024Mi", "1Gi"),
        ("1000Mi", "1000Mi"),
        ("1073741824", "1073741824"),
        ("512Ki", "512Ki"),
        ("0.1Gi", "107374182400m"),
        ("100n", "1m"),
        ("12e6", "12e6"),
        ("0Gi", "0"),
    ],
)
def test_canonical_quantity_equals_what_the_api_server_stores(
    quantity: str | float, stored: str
) -> None:
    """As an API server of 1.35.4 returned them."""
    assert canonical_quantity(quantity) == stored


@pytest.mark.parametrize("quantity", ["512G", "512M", "1500M", "512Mi", "1000Mi"])
def test_exact_keeps_the_unit_that_people_write(quantity: str) -> None:
    assert format_exact("memory", scheduler_amount("memory", quantity)) == quantity


@pytest.mark.parametrize(("sign", "millicores"), [("", 10000), ("+", 10000), ("-", 100)])
def test_exponent_may_have_thousands_of_leading_zeros(sign: str, millicores: int) -> None:
    assert scheduler_amount("cpu", f"1e{sign}{'0' * 5000}1") == millicores
