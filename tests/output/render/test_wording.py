"""Sentences that must read well whatever comes before them or is put into them."""

import pytest

from kschedx.diagnosis.diagnoses.neighbours.scope import describe_selected_labels
from kschedx.model.api.selectors import DOES_NOT_EXIST, EVERYTHING, EXISTS, Requirement, Selector
from tests.questions import QUESTIONS, ask
from tests.screens import Screen


def said(*arguments: str) -> str:
    return " ".join(ask(*arguments).out.split())


@pytest.mark.parametrize(
    ("selector", "words"),
    [
        (Selector({"app": "web"}, ()), "with app=web"),
        (Selector({}, (Requirement("tier", DOES_NOT_EXIST, ()),)), "without the label tier"),
        (
            Selector({"app": "web"}, (Requirement("tier", EXISTS, ()),)),
            "with app=web, the label tier",
        ),
        (EVERYTHING, "with any labels"),
    ],
)
def test_selector_continues_the_words_a_pod(selector: Selector, words: str) -> None:
    assert describe_selected_labels(selector) == words


@pytest.mark.parametrize("target", ["web/front-7f6d9b8c5d-k4c9d", "deploy/web/front"])
def test_answer_counts_the_waiting_pods_of_a_workload_once(target: str) -> None:
    screen = Screen.of(ask("why", target, "-f", "example:spread").out)

    assert "2 Pending pods" in screen.verdict
    assert "Note" not in screen.rows


def test_harm_of_a_fix_follows_its_result() -> None:
    fix, *_ = Screen.of(ask(*QUESTIONS["reports/check-old-pod-repels-new-pod"]).out).fixes

    assert list(fix.rows)[:2] == ["Result", "Harm"]
    assert "injector is down" in fix.rows["Harm"]


def test_example_has_no_computed_priority_in_its_templates() -> None:
    assert "priority: 0" not in said(
        "simulate-upgrade", "sts/db", "-f", "example:upgrade", "--details"
    )
