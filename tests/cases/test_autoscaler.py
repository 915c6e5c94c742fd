"""A pod is Pending and no node comes: each of the common causes, named on the short screen."""

from pathlib import Path
from typing import Final

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.setup import set_up
from kschedx.input.redact.redact import Redaction
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.why import render_why
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.cases.expected_autoscaler import EXPECTED
from tests.loading import load
from tests.screens import Screen

CASES: Final = Path(__file__).parents[1] / "fixtures" / "autoscaler"
_MOST_LINES: Final = 12


def test_every_case_folder_has_an_expected_result() -> None:
    assert {path.parent.name for path in CASES.glob("*/cluster.yaml")} == EXPECTED.keys()


@pytest.mark.parametrize("case", EXPECTED)
def test_a_redacted_snapshot_never_gives_another_answer(case: str) -> None:
    """But it may give none: instance types have other names."""
    held = load([str(CASES / case / "cluster.yaml")], complete=True, release=Release(35))
    redacted = Redaction(held).snapshot
    place = list(held.all(Pod)).index("shop/api-1")
    adds = []
    for snapshot in (held, redacted):
        report = why(
            snapshot, WhyQuestion(list(snapshot.all(Pod))[place]), set_up(SchedulerChoice())
        )
        scale_up = report.explanations[0].scale_up
        assert scale_up is not None
        adds.append(scale_up.adds)

    assert adds[1] in (adds[0], None)


@pytest.mark.parametrize("case", EXPECTED)
def test_why_names_the_reason_that_no_node_is_added(case: str) -> None:
    held = load([str(CASES / case / "cluster.yaml")], complete=True, release=Release(35))
    report = why(held, WhyQuestion("shop/api-1", with_fixes=True), set_up(SchedulerChoice()))
    screen = Screen.of(render_why(report, Style(80)))
    lines = render_why(report, Style(80, details=True)).splitlines()
    start = next(number for number, line in enumerate(lines) if line.startswith("Autoscaler"))
    section = lines[start : lines.index("", start)]
    (explanation,) = report.explanations
    (without_fixes,) = why(held, WhyQuestion("shop/api-1"), set_up(SchedulerChoice())).explanations
    fixes = explanation.fixes.items if explanation.fixes else ()

    assert screen.lacks(EXPECTED[case].verdict, EXPECTED[case].rows) == []
    assert explanation.diagnosis.code == EXPECTED[case].diagnosis
    assert explanation.diagnosis == without_fixes.diagnosis
    assert tuple(fix.edits[0].code for fix in fixes if fix.is_simulated) == EXPECTED[case].fixes
    assert len(section) <= _MOST_LINES
