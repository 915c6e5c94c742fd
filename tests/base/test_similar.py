"""Which name counts as a misspelling of another."""

import pytest

from kschedx.base.similar import (
    closest_names,
    likely_intended_name,
    nearest_first,
    typos_and_variants,
)

TYPOS = [
    ("web-tsl", "web-tls"),
    ("storge", "storage"),
    ("prodd", "prod"),
    ("fast_ssd", "fast-ssd"),
    ("Linux", "linux"),
    ("highpriority", "high-priority"),
    ("recomendation-setings", "recommendation-settings"),
    ("beta.example.com/pool", "example.com/pool"),
    ("data-cahce-0", "data-cache-0"),
]
DIFFERENT = [
    ("zone-a", "zone-b"),
    ("eu-west-1a", "eu-west-1b"),
    ("data-0", "data-1"),
    ("data-9", "data-10"),
    ("v1", "v2"),
    ("app-config-v1", "app-config-v2"),
    ("gp2", "gp3"),
    ("ssd", "hdd"),
    ("ssd", "hsd"),
    ("cpu", "gpu"),
    ("example.com/cpu", "example.com/gpu"),
    ("a", "b"),
    ("amd64", "arm64"),
    ("staging", "storage"),
    ("same", "same"),
]


@pytest.mark.parametrize(("name", "meant"), TYPOS)
def test_a_typo_finds_the_name_that_was_meant(name: str, meant: str) -> None:
    assert likely_intended_name(name, ["other", meant]) == meant


@pytest.mark.parametrize(("one", "other"), DIFFERENT)
def test_members_of_a_series_and_other_words_are_no_typos(one: str, other: str) -> None:
    assert (likely_intended_name(one, [other]), likely_intended_name(other, [one])) == ("", "")


def test_the_name_with_the_fewest_mistakes_wins() -> None:
    assert likely_intended_name("payments-databse", ["payment-database", "payments-database"]) == (
        "payments-database"
    )


@pytest.mark.parametrize(
    ("name", "other", "is_near"),
    [
        ("apps-v1", "apps", True),
        ("nvidia-tesla-t4", "nvidia-tesla-p100", True),
        ("eu-west-1d", "eu-west-1a", True),
        ("gp2", "gp3", True),
        ("storge", "storage", True),
        ("amd64", "arm64", False),
        ("batch-prod", "batch-dev", False),
        ("v1", "v2", False),
        ("value-1", "value-2", False),
        ("same", "same", False),
    ],
)
def test_typos_and_variants_are_worth_trying(name: str, other: str, is_near: bool) -> None:
    assert typos_and_variants(name, [other]) == [other] * is_near


def test_a_typo_comes_before_a_variant_and_that_before_a_resemblance() -> None:
    names = ["apps-v1-spot", "apps", "db", "aps-v1"]
    assert nearest_first("apps-v1", names) == ["aps-v1", "apps", "apps-v1-spot", "db"]


def test_suggestions_may_be_further_away_than_a_typo() -> None:
    assert closest_names("data-0", ["cache", "data-1"]) == ["data-1"]
