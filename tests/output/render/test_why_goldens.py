"""The bundled examples as reports, beside what the real scheduler says of the same pods.

Each report has its codes and facts, and its text fits a pipe and terminals of any width.
"""

import json
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import Any

import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.setup import set_up
from kschedx.base.errors import KschedxError
from kschedx.input.files.sources import example_names
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.yaml_values import parse_fragment
from kschedx.output.render.json import render_json
from kschedx.output.render.text.fixes import render_fix
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.why import render_why
from kschedx.output.render.yaml import render_yaml
from kschedx.output.reports.why import WhyReport
from kschedx.replay.schedulers.choice import SchedulerChoice
from kschedx.replay.schedulers.factory import release_of
from tests.form import form_faults, too_wide
from tests.loading import load
from tests.screens import Screen

Golden = Callable[[str, str], None]
FIXTURES = Path(__file__).parents[2] / "fixtures"
EXAMPLES = ("devices", "pending", "spread", "volumes")
SHOWN_IN_THE_DOCS = (
    "capacity",
    "team",
    "waiting",
    "deadlock",
    "gang",
    "idle",
    "karpenter",
    "kueue",
    "pools",
    "preempted",
    "shop",
    "upgrade",
)

QUESTIONS: dict[str, tuple[str, WhyQuestion]] = {
    **{f"{example}/all": (example, WhyQuestion()) for example in EXAMPLES},
    "devices/training": ("devices", WhyQuestion("ml/training", with_fixes=True)),
    "pending/api-7": ("pending", WhyQuestion("prod/api-7", with_fixes=True)),
    "pending/api-7-nodes": ("pending", WhyQuestion("prod/api-7", with_nodes=True)),
    "pending/api-7-worker-2": ("pending", WhyQuestion("prod/api-7", node="worker-2")),
    "pending/api-2-placed": ("pending", WhyQuestion("prod/api-2")),
    "pending/nightly-gated": ("pending", WhyQuestion("nightly-x7c2v")),
    "pending/statefulset-api": ("pending", WhyQuestion("sts/api")),
    "pending/job-pretrain": ("pending", WhyQuestion("job/pretrain")),
    "volumes/db-1": ("volumes", WhyQuestion("shop/db-1", with_fixes=True)),
    "volumes/import-no-claim": ("volumes", WhyQuestion("import-5x2kd")),
    "spread/front": ("spread", WhyQuestion("deploy/front", with_fixes=True)),
    "spread/analytics-0": ("spread", WhyQuestion("analytics-0")),
}


@lru_cache
def example(name: str) -> Snapshot:
    return load([f"example:{name}"], release=lambda stated: release_of(SchedulerChoice(), stated))


@lru_cache
def report(name: str, question: WhyQuestion) -> WhyReport:
    return why(example(name), question, set_up(stated=example(name).version))


@pytest.mark.parametrize("name", QUESTIONS)
def test_text_follows_the_form(name: str) -> None:
    assert form_faults(render_why(report(*QUESTIONS[name]), Style())) == []


@pytest.mark.parametrize("name", QUESTIONS)
def test_json_equals_the_golden_file(golden: Golden, name: str) -> None:
    golden(f"why/{name}.json", render_json(report(*QUESTIONS[name])))


def test_yaml_is_the_same_document() -> None:
    found = report(*QUESTIONS["pending/api-7"])

    assert parse_fragment(render_yaml(found), max_depth=20) == json.loads(render_json(found))


@pytest.mark.parametrize("width", [1, 60, 73, 80, 100, 200])
@pytest.mark.parametrize("name", QUESTIONS)
def test_no_line_is_too_long_and_commands_are_whole_or_left_out(name: str, width: int) -> None:
    found = report(*QUESTIONS[name])
    text = render_why(found, Style(width))
    commands = [
        line.removesuffix(" &&")
        for explanation in found.explanations
        if explanation.fixes is not None
        for fix in explanation.fixes.items
        for command in fix.commands
        for line in command.pasted_lines()
    ]

    shown = [
        command.removesuffix(" &&") for fix in Screen.of(text).fixes for command in fix.commands
    ]
    assert set(shown) <= set(commands)
    assert too_wide(text, max(60, width)) == []


def test_single_fix_view_has_all_commands() -> None:
    found = report(*QUESTIONS["pending/api-7"])
    fixes = found.explanations[0].fixes
    assert fixes is not None
    for number, fix in enumerate(fixes.items, start=1):
        script = render_fix(found.fix(number)).splitlines()

        lines = [line for line in script if not line.startswith("#")]
        checks = len(fix.confirm_commands)
        assert lines[:checks] == list(fix.confirm_commands)
        assert " ".join(lines[checks:]) == " && ".join(fix.commands)
        assert script[0].startswith("# ")
    with pytest.raises(KschedxError, match="there is no fix 99"):
        found.fix(99)


def test_every_example_has_a_golden_file() -> None:
    assert example_names() == sorted((*EXAMPLES, *SHOWN_IN_THE_DOCS))


def real_verdicts() -> list[tuple[str, dict[str, Any]]]:
    """What the real 1.35 scheduler says of every waiting pod of the examples."""
    return [
        (name, verdict)
        for name in EXAMPLES
        for verdict in json.loads(
            (FIXTURES / "examples" / f"{name}.kube-scheduler.json").read_text()
        )
    ]


@pytest.mark.parametrize(
    ("name", "verdict"), real_verdicts(), ids=[verdict["id"] for _, verdict in real_verdicts()]
)
def test_examples_agree_with_the_real_scheduler(name: str, verdict: dict[str, Any]) -> None:
    found = report(name, WhyQuestion(verdict["id"])).explanations[0]

    assert found.scheduler_message == verdict["message"]
    assert list(found.preemption.nodes if found.preemption else ()) == verdict.get("nominated", [])
    assert found.agreement is not None
    assert found.agreement.status.value == "agrees"
