"""Settings from a file and from options, and what is wrong with them."""

from __future__ import annotations

from typing import Any

import pytest

from kschedx.base.errors import KschedxError
from kschedx.findings import baseline
from kschedx.findings.fail_on import FailOn, Strictness
from kschedx.findings.findings import Severity
from kschedx.findings.settings import CheckSettings, settings_from


def test_a_file_says_all() -> None:
    check = {
        "severity": {"preempts": "error", "blocks-drain": "note"},
        "disable": ["not-checked"],
        "failOn": "warning",
        "baseline": "accepted.json",
        "nodeLoss": True,
    }

    assert settings_from({"check": check}, ".kschedx.yaml") == CheckSettings(
        {"preempts": Severity.ERROR, "blocks-drain": Severity.NOTE},
        frozenset({"not-checked"}),
        Strictness(FailOn.WARNING),
        "accepted.json",
        node_loss=True,
    )


@pytest.mark.parametrize("value", [None, {}, {"check": {}}])
def test_a_file_may_say_nothing(value: Any) -> None:
    assert settings_from(value, ".kschedx.yaml") == CheckSettings()


@pytest.mark.parametrize(
    ("written", "expected"),
    [
        ("harm", Strictness(FailOn.ERROR, harm=True)),
        (["harm", "warning"], Strictness(FailOn.WARNING, harm=True)),
        (["not-checked", "warning", "error"], Strictness(FailOn.NOT_CHECKED)),
        (["harm", "never"], Strictness(FailOn.NEVER)),
        (["never", "harm"], Strictness(FailOn.ERROR, harm=True)),
    ],
)
def test_values_of_fail_on_add_up(written: Any, expected: Strictness) -> None:
    assert settings_from({"check": {"failOn": written}}, "f").fail_on == expected


def test_options_win_over_the_file() -> None:
    of_file = CheckSettings({"preempts": Severity.NOTE}, frozenset({"steals-slot", "blocks-drain"}))
    both = of_file.with_options(
        ["preempts=error", "steals-slot=note"], ["not-checked"], ["never"], "b.json", node_loss=True
    )

    assert both == CheckSettings(
        {"preempts": Severity.ERROR, "steals-slot": Severity.NOTE},
        frozenset({"blocks-drain", "not-checked"}),
        Strictness(FailOn.NEVER),
        "b.json",
        node_loss=True,
    )


WRONG: dict[str, tuple[Any, str]] = {
    "no mapping": ([1], "f: not an object with the key check"),
    "a setting outside check": ({"failOn": "warning"}, "f: failOn is not known at the top level"),
    "a misspelt check": ({"checks": {}}, "f: checks is not known at the top level"),
    "an unknown field": ({"check": {"fail-on": "error"}}, "f: check.fail-on is not known"),
    "an unknown rule": ({"check": {"disable": ["nope"]}}, "f: unknown rule 'nope'"),
    "an unknown level": (
        {"check": {"severity": {"preempts": "bad"}}},
        "f: check.severity.preempts: 'bad' is not one of error, warning, note",
    ),
    "an unknown threshold": (
        {"check": {"failOn": "note"}},
        "f: check.failOn is 'note', not one of error, warning, not-checked, never, harm, "
        "unsafe, risk",
    ),
    "a text for a list": (
        {"check": {"disable": "preempts"}},
        "f: check.disable is not a list of rules",
    ),
}


@pytest.mark.parametrize("name", WRONG)
def test_what_is_wrong_is_told_with_the_place(name: str) -> None:
    value, message = WRONG[name]
    with pytest.raises(KschedxError) as raised:
        settings_from(value, "f")

    assert (raised.value.message, raised.value.exit_code) == (message, 3)


@pytest.mark.parametrize("text", ["preempts", "nope=error", "preempts=loud"])
def test_wrong_options_are_wrong_usage(text: str) -> None:
    with pytest.raises(KschedxError) as raised:
        CheckSettings().with_options([text])

    assert raised.value.exit_code == 2


@pytest.mark.parametrize(
    "value",
    [
        None,
        {"kind": "List"},
        {"kind": "CheckBaseline"},
        {"kind": "CheckBaseline", "accepted": [1]},
        {"kind": "CheckBaseline", "accepted": [{"rule": 1}]},
        {"kind": "CheckBaseline", "accepted": [{"rule": "preempts", "amount": "2"}]},
    ],
)
def test_another_file_is_no_baseline(value: Any) -> None:
    with pytest.raises(KschedxError) as raised:
        baseline.read(value, "b.json")

    assert raised.value.code == "not-a-baseline"
