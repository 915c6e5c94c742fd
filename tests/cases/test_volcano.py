"""Why Volcano lets a job wait: each symptom, with its true cause in the first sentence and the fix."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest
import yaml

from kschedx.answers.pod_groups import why_group_or_queue
from kschedx.answers.setup import set_up
from kschedx.answers.why import WhyQuestion
from kschedx.api.config_map import ConfigMap
from kschedx.api.release import Release
from kschedx.render.json import render_json
from kschedx.render.text.page import Style
from kschedx.render.text.pod_groups import render_group
from kschedx.reports.pod_groups import PodGroupReport
from kschedx.schedulers.factory import SchedulerChoice
from tests.judges.fixes.follow_volcano import follow
from tests.loading import load
from tests.render.schemas import checked

CASES: Final = Path(__file__).parents[1] / "fixtures" / "volcano"


@dataclass(frozen=True)
class Expected:
    """One case."""

    says: str
    """The answer in one sentence, after the name of the group or job."""
    fixes: tuple[str, ...] = ()
    """Codes of the edits, in order."""
    avoids: tuple[str, ...] = ()
    shows: tuple[str, ...] = ()
    """Stands anywhere in the text."""
    target: str = "pg/train"


EXPECTED: Final[dict[str, Expected]] = {
    "queue-may-not-take-more": Expected(
        "waits: queue research may use 40 nvidia.com/gpu and 38 are taken; the gang asks 8",
        fixes=("raise-capability",),
        avoids=("lower-min-member",),
        target="vcjob/train",
    ),
    "cluster-promised-to-others": Expected(
        "waits: admitted groups ask for 10 of the 12 cpu that the cluster can promise; the gang asks 4",
        fixes=("add-node", "suspend-job"),
        shows=("vcctl job suspend -n ml -N first",),
        target="vcjob/train",
    ),
    "queue-is-closed": Expected("waits: queue night is Closed", fixes=("open-queue",)),
    "queue-does-not-exist": Expected(
        "waits: queue reserch does not exist, so the scheduler ignores the group",
        fixes=("change-queue",),
    ),
    "quota-plugin-is-not-replayed": Expected(
        "may start: 2 pods get a node now, but resourcequota may refuse",
        shows=("not replayed: resourcequota",),
    ),
    "queue-has-its-share": Expected(
        "waits: 1 of 2 members fits, train-worker-1 lacks 1 cpu: queue research deserves 4",
        fixes=("add-node", "lower-min-member"),
        avoids=("raise-weight",),
        shows=("action reclaim is not in Volcano's configuration",),
    ),
    "fewer-pods-than-the-group-needs": Expected(
        "waits: 4 pods must start together, but 3 exist", fixes=("lower-min-member",)
    ),
    "no-node-has-room": Expected(
        "waits: train-worker-0 lacks 1 cpu on n1",
        fixes=("add-node",),
        shows=("not tried, because ml/train-worker-0 fits nowhere",),
    ),
    "seven-of-eight-fit": Expected(
        "waits: 7 of 8 members fit, train-worker-7 lacks 1 nvidia.com/gpu on n1",
        fixes=("add-node", "lower-min-member"),
        shows=("train-worker-0 and 6 more placed, waiting for the others",),
    ),
    "nodes-repel-the-pods": Expected(
        "waits: train-worker-0 fits no node: cordoned on n2, untolerated taint "
        "dedicated=web:NoSchedule on n1",
        fixes=("uncordon", "add-toleration"),
        avoids=("remove-taint",),
    ),
    "a-role-that-fits-nowhere": Expected(
        "waits: train-ps-0 fits no node: requires disk in (ssd) on 2 nodes",
        fixes=("drop-node-selector", "label-node", "label-node"),
        shows=("change the manifest of Job.batch.volcano.sh train, then recreate it",),
    ),
    "room-is-made": Expected(
        "waits: it starts once ml/old-worker-3 and ml/old-worker-2 are gone",
        shows=("waits for pods that leave node n1",),
    ),
    "nobody-may-be-evicted": Expected(
        "waits: train-worker-0 lacks 1 cpu: queue default deserves 6",
        shows=(
            "their PodGroups have no more pods than they need",
            "priority 1000 is not below 1000",
            "volcano.sh/preemptable is false",
            "queue prod has reclaimable: false",
        ),
        fixes=("add-node",),
    ),
    "gang-lost-a-member": Expected(
        "waits: 2 of 3 members fit, train-worker-2 lacks 2 cpu: the cluster has 4",
        fixes=("add-node", "lower-min-member"),
        shows=("Unknown: 1 of the 3 pods that it needs runs",),
    ),
    "pods-have-gates": Expected(
        "waits: train-worker-0 waits for scheduling gate example.com/data-ready"
    ),
    "share-cut-by-the-capability": Expected(
        "waits: 1 of 2 members fits, train-worker-1 lacks 1 cpu: queue research may use 4",
        fixes=("raise-capability", "lower-min-member"),
    ),
    "share-that-nobody-can-use": Expected(
        "waits: train-worker-0 lacks 1 cpu: queue research deserves 6",
        fixes=("add-node", "raise-weight"),
    ),
    "admitted-after-a-job-that-cannot-run": Expected(
        "waits: queue default may use 10 cpu and 8 are taken; the gang asks 4",
        fixes=("lower-min-member", "raise-group-priority"),
        target="vcjob/train",
    ),
    "only-as-important-as-the-others": Expected(
        "waits: train-worker-0 lacks 1 cpu: the cluster has 4",
        fixes=("add-node",),
        avoids=("raise-group-priority",),
        shows=("priority 0 is not below 0", "it would evict ml/old-worker-3 and ml/old-worker-2"),
    ),
    "behind-a-more-important-job": Expected(
        "waits: PodGroup ml/report (priority 1000) comes first", fixes=("add-node",)
    ),
}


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
    assert report.message == f"{name} ml/train {expected.says}"
    assert tuple(f.edits[0].code for f in (fixes.items if fixes else ())) == expected.fixes
    assert tuple(f.edits[0].code for f in (fixes.avoid if fixes else ())) == expected.avoids
    whole = " ".join(text.split())
    assert [words for words in expected.shows if words not in whole] == []
    golden(f"../volcano/{case}/why.txt", text)
    golden(f"../volcano/{case}/why-80.txt", render_group(report, Style(80)))
    checked(render_json(report))


@pytest.mark.parametrize("case", [case for case, expected in EXPECTED.items() if expected.fixes])
def test_printed_commands_of_each_fix_work(case: str) -> None:
    report = asked(case)
    objects = list(yaml.safe_load_all((CASES / case / "cluster.yaml").read_text()))
    assert report.fixes is not None
    followed = {fix.message: follow(objects, report.group.name, fix) for fix in report.fixes.items}

    assert [message for message, works in followed.items() if works is False] == []
