"""Why Volcano lets a job wait: each symptom, with its true cause first, and the fix."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

import pytest
import yaml

from kschedx.answers.pending.pod_groups import why_group_or_queue
from kschedx.answers.pending.why import WhyQuestion
from kschedx.answers.question.setup import set_up
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.release import Release
from kschedx.output.render.json import render_json
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.pod_groups import render_group
from kschedx.output.reports.pod_groups import PodGroupReport
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.cases.expected_volcano import CASES, EXPECTED
from tests.diagnosis.leads.incidents import Raw, containers, made, node, owned_by, save
from tests.form import form_faults, too_wide
from tests.judges.fixes.follow_volcano import follow
from tests.loading import load
from tests.questions import ask
from tests.screens import Screen, flat

SCHEDULING: Final = {"apiVersion": "scheduling.volcano.sh/v1beta1"}


def asked(case: str) -> PodGroupReport:
    held = load([str(CASES / case / "cluster.yaml")], complete=True, release=Release(35))
    settings = next(iter(held.all(ConfigMap).values()))
    setup = set_up(SchedulerChoice(volcano_settings=settings))
    report = why_group_or_queue(held, WhyQuestion(EXPECTED[case].target, with_fixes=True), setup)
    assert isinstance(report, PodGroupReport)
    return report


def test_every_case_folder_has_an_expected_result() -> None:
    assert {path.parent.name for path in CASES.glob("*/cluster.yaml")} == EXPECTED.keys()


@pytest.mark.parametrize("case", EXPECTED)
def test_why_names_the_reason_that_the_gang_waits(
    case: str, golden: Callable[[str, str], None]
) -> None:
    expected, report = EXPECTED[case], asked(case)
    text = render_group(report, Style(100))
    fixes = report.fixes

    name = "Volcano Job" if expected.target.startswith("vcjob") else "PodGroup"
    assert report.message.startswith(f"{name} ml/train ")
    assert Screen.of(text).lacks(expected.verdict, expected.rows) == []
    assert list(form_faults(text)) == []
    assert tuple(f.edits[0].code for f in (fixes.items if fixes else ())) == expected.fixes
    assert tuple(f.edits[0].code for f in (fixes.avoid if fixes else ())) == expected.avoids
    whole = " ".join(render_group(report, Style(100, details=True)).split())
    assert [words for words in expected.shows if words not in whole] == []
    assert too_wide(render_group(report, Style(80)), 80) == []
    golden(f"../volcano/{case}/why.json", render_json(report))


@pytest.mark.parametrize("case", [case for case, expected in EXPECTED.items() if expected.fixes])
def test_printed_commands_of_each_fix_work(case: str) -> None:
    report = asked(case)
    objects = list(yaml.safe_load_all((CASES / case / "cluster.yaml").read_text()))
    assert report.fixes is not None
    followed = {fix.message: follow(objects, report.group.name, fix) for fix in report.fixes.items}

    assert [message for message, works in followed.items() if works is False] == []


@pytest.mark.parametrize(("cpu", "fix"), [("6", "2 nodes like n1"), ("12", "2 nodes larger than")])
def test_a_gang_gets_new_nodes_that_are_enough_for_it(cpu: str, fix: str, tmp_path: Path) -> None:
    documents = yaml.safe_load_all((CASES / "no-node-has-room" / "cluster.yaml").read_text())
    items = [item for each in documents if each for item in each.get("items", [each])]
    for item in items:
        if item["kind"] == "Pod" and not item["spec"].get("nodeName"):
            item["spec"]["containers"][0]["resources"] = {"requests": {"cpu": cpu}}
    (tmp_path / "cluster.yaml").write_text(yaml.safe_dump_all(items))

    answer = ask("why", "pg/train", "-n", "ml", "-f", str(tmp_path / "cluster.yaml"), "--complete")

    assert f"1. Add {fix}" in answer.out


def test_each_fix_of_a_gang_has_the_outcome_for_all_its_pods() -> None:
    outcomes = [
        (fix.outcome, fix.solves_problem) for fix in asked("gang-lost-a-member").fixes.items
    ]

    assert [(each.waiting, each.placed, whole) for each, whole in outcomes] == [
        (2, 2, True),
        (2, 1, False),
    ]


def gang(name: str, queue: str, requests: dict[str, str], phase: str) -> list[Raw]:
    """Return a Volcano Job with its PodGroup, and its pod if the group is admitted."""
    job = made("Job", name) | {"apiVersion": "batch.volcano.sh/v1alpha1"}
    spec = {"minMember": 1, "minResources": requests, "queue": queue}
    group = made("PodGroup", name, owned_by(job), spec=spec, status={"phase": phase})
    meta = owned_by(job, annotations={"scheduling.k8s.io/group-name": name})
    spec = containers(**requests) | {"schedulerName": "volcano"}
    member = made("Pod", f"{name}-0", meta, spec=spec, status={"phase": "Pending"})
    return [job, group | SCHEDULING, *([member] if phase == "Inqueue" else [])]


def queue(name: str) -> Raw:
    fields = {"metadata": {"name": name}, "spec": {"weight": 1}, "status": {"state": "Open"}}
    return SCHEDULING | {"kind": "Queue", **fields}


def test_share_with_a_fraction_of_a_gpu_is_less_than_the_request(tmp_path: Path) -> None:
    host, gpus = node(), {"nvidia.com/gpu": "2"}
    host["status"]["allocatable"]["nvidia.com/gpu"] = "3"
    gangs = *gang("one", "a", gpus, "Inqueue"), *gang("two", "b", gpus, "Inqueue")
    file = save(tmp_path, [host, queue("a"), queue("b"), *gangs])

    screen = Screen.of(ask("why", "shop/one-0", "-f", file, "--complete").out)

    assert screen.lacks(["fair share"], {"Needs": ["2 GPUs"], "Quota": ["0 of 1 GPU"]}) == []


@pytest.mark.parametrize("target", ["job/one", "job/shop/one", "vcjob/one"])
def test_job_that_volcano_has_long_left_pending_is_not_called_admitted(
    target: str, tmp_path: Path
) -> None:
    file = save(tmp_path, [node(), queue("a"), *gang("one", "a", {"cpu": "1"}, "Pending")])

    screen = flat(ask("why", target, "-f", file, "--complete").out)

    assert screen.startswith("Volcano Job shop/one waits: its PodGroup is still Pending")
    assert "Check that volcano-scheduler runs" in screen
