"""Public incidents: the real scheduler's verdict, the true cause at once, the fix that works."""

import json
import re
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.preemption.preempt import preempt
from kschedx.answers.preemption.question import PreemptQuestion
from kschedx.model.api.release import Release
from kschedx.output.render.json import render_json
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.preempt import render_preempt
from kschedx.output.render.text.why import render_why
from kschedx.output.reports.why import WhyReport
from tests.builders import setup as setup_of
from tests.cases.clusters import cluster_file, oracle_line, recorded_file
from tests.cases.expected import EXPECTED
from tests.conformance.replay import replay_line
from tests.judges.kube_scheduler.compare import differences
from tests.loading import load
from tests.output.render.schemas import checked
from tests.screens import Screen

TRIED = [name for name, expected in EXPECTED.items() if expected.tried]


def asked(case: str, minor: int = 35) -> WhyReport:
    release = Release(minor, overrides=EXPECTED[case].gates)
    held = load([str(cluster_file(case))], complete=True, release=release)
    question = WhyQuestion(EXPECTED[case].pod, with_fixes=True)
    return why(held, question, setup_of(release))


@pytest.mark.parametrize("case", TRIED)
def test_replay_of_the_incident_equals_the_real_scheduler(case: str) -> None:
    line = oracle_line(case, EXPECTED[case].pod, EXPECTED[case].gates)
    recorded = json.loads(recorded_file(case).read_text(encoding="utf-8"))

    assert not list(differences(json.loads(line), recorded, replay_line(line.encode(), "1.35")))


@pytest.mark.parametrize(
    "case",
    ["r16-request-of-the-whole-pod", "a06-repelled-from-another-namespace", "e11-may-not-preempt"],
)
def test_no_warning_against_deleting_the_pod_that_a_fix_evicts(case: str) -> None:
    report = asked(case)
    (victim,) = re.findall(r"evicts (pod [\w/-]+)", render_why(report, Style(200, details=True)))

    assert victim not in Screen.of(render_why(report, Style(100))).do_not


@pytest.mark.parametrize("case", EXPECTED)
def test_why_names_the_cause_and_the_fix_of_the_incident(
    case: str, golden: Callable[[str, str], None]
) -> None:
    expected, report = EXPECTED[case], asked(case)
    text = render_why(report, Style(100))
    screen = Screen.of(text)
    found = report.explanations[0]
    fixes = found.fixes.items if found.fixes is not None else ()
    codes = ["+".join(step.code for step in fix.steps) for fix in fixes]

    assert screen.lacks(expected.verdict, expected.rows) == []
    assert found.situation == expected.situation
    assert set(expected.fixes) <= set(codes)
    avoided = found.fixes.avoid if found.fixes is not None else ()
    assert set(expected.avoids) <= {edit.code for fix in avoided for edit in fix.edits}
    helped = {
        (code, fix.trial.placed_count, fix.trial.waiting_count)
        for code, fix in zip(codes, fixes, strict=True)
    }
    assert set(expected.helps) <= helped
    whole = " ".join(render_why(report, Style(100, details=True)).split())
    assert [words for words in expected.shows if words not in whole] == []
    assert [words for words in expected.hides if words in whole] == []
    assert [s.command for fix in fixes for s in fix.steps if "-p '[]'" in s.command] == []
    offered = {code for code, fix in zip(codes, fixes, strict=True) if fix.rule != "whole"}
    assert not set(expected.spares) & offered
    document = render_json(report)
    said = " ".join(_messages(checked(document)))
    assert [words for words in expected.shows if words not in said] == []
    golden(f"../cases/{case}/why.json", document)


def _messages(item: Any) -> Iterator[str]:
    """Every message of a document, in whatever it stands."""
    if isinstance(item, dict):
        yield from (value for key, value in item.items() if key == "message")
        item = list(item.values())
    for each in item if isinstance(item, list) else ():
        yield from _messages(each)


def test_preemption_is_tried_on_too_small_nodes_until_1_33(
    golden: Callable[[str, str], None],
) -> None:
    """The older scheduler tried preemption on nodes that could never hold the pod."""
    report = asked("r04-larger-than-any-node", 33)
    text = render_why(report, Style(100, details=True))

    assert "1 Preemption is not helpful for scheduling, 2 Insufficient cpu." in " ".join(
        text.split()
    )
    golden("../cases/r04-larger-than-any-node/why-1.33.json", render_json(report))


def test_preempt_explains_that_budgets_decide_before_priorities(
    golden: Callable[[str, str], None],
) -> None:
    """The ladder of candidates, and the rung that decides."""
    case = "e01-budget-before-priority"
    release = Release(35)
    held = load([str(cluster_file(case))], complete=True, release=release)
    report = preempt(held, PreemptQuestion(EXPECTED[case].pod), setup_of(release))
    text = render_preempt(report, Style(100, details=True))

    short = Screen.of(render_preempt(report, Style(100)))
    assert short.victims["default/high"].startswith("1000 w1 ")
    assert short.lacks([], {"Preemption": ["no PodDisruptionBudget"]}) == []
    assert "Decided by  fewest disruption budgets violated" in text
    golden(f"../cases/{case}/preempt.json", render_json(report))
