"""The golden screens, which alone pin the wording: each command, kind of card and label.

Another case asserts codes and facts, and `make differences` shows how its screen changes.
"""

import json
import re
import shutil
from pathlib import Path

import pytest

from kschedx.base.nested_values import with_field
from kschedx.rows.row import Label
from tests.case_files import FIXTURES, GOLDENS
from tests.changes.detection import mistakes
from tests.form import form_faults, too_wide
from tests.output.render.terminal import on_terminal, words
from tests.questions import KUEUE, REPORTS, ask

TUTORIAL = Path(__file__).parents[3] / "docs" / "tutorial.md"
CLUSTERS = {
    "gpu.yaml": "old-pod-holds-only-gpu",
    "declined.yaml": "autoscaler-declines-surge-pod",
    "preempted.yaml": "preempted-in-a-full-zone",
    "starting.yaml": "volume-limit-while-a-node-starts",
    "quota.yaml": "quota-and-nodes-full",
    "limits.yaml": "limit-range-violated",
    "daemons.yaml": "daemon-pods-on-two-full-nodes",
    "budget.yaml": "drain-with-empty-dir-and-budget",
    "singles.yaml": "upgrade-budgets-of-single-replicas",
}
SCREENS = {
    "volume-in-zone": "why shop/db-1 -f example:volumes",
    "nodes-full": "why prod/api-7 -f example:pending",
    "spread-blocked": "why web/front-7f6d9b8c5d-k4c9d -f example:spread",
    "rollout-stuck": "why llm/chat-5lfwdp6zs-zzlsk -f gpu.yaml --complete",
    "autoscaler-declines": "why prod/notify-92dmpqxj2-qbhwk --complete -f declined.yaml",
    "preempted": "why observe/prometheus-main-0 -f preempted.yaml --complete",
    "node-starts": "why velero/daily-20240622030011-p9wdk -f starting.yaml --complete",
    "quota-full": "why deploy/web -n shop -f quota.yaml",
    "limit-range": "why deploy/web -n shop -f limits.yaml --complete",
    "several-causes": "why ds/fluent-bit -n monitoring -f daemons.yaml",
    "idle": "why -f example:idle",
    "overview": "why -f example:pending",
    "evidence": "try --details -f example:shop kubectl label deploy/ledger -n pay team=pay",
    "preempt": "preempt job/backfill -f example:pools",
    "gang": "why vcjob/train -f example:gang",
    "queues": "queues -f example:gang",
    "kueue": "why -f example:kueue",
    "kueue-job": "why job/train -f kueue.yaml",
    "rollouts": "simulate-upgrade --all -f example:upgrade",
    "simulate-upgrade": "simulate-upgrade sts/db -f example:upgrade",
    "margin": "simulate-upgrade deploy/web --replicas 3 -f example:upgrade",
    "new-image": "simulate-upgrade deploy/web --image web:2 -f example:upgrade",
    "simulate-drain": "simulate-drain worker-1 --ignore-daemonsets -f example:upgrade --complete",
    "drain-stuck": "simulate-drain w1 --ignore-daemonsets -f budget.yaml",
    "node-upgrade": "simulate-upgrade --nodes pool=workers --like aks -f singles.yaml",
    "mistake": "try -f shop.json --complete kubectl apply -f mistake.json",
    "refusal": "try -f shop.json --complete kubectl apply -f refusal.json",
    "check": "check web.yaml -f example:upgrade",
    "simulate-failure": "simulate-failure worker-1 -f example:upgrade",
}
"""The short answers, which follow the form of a card."""
OTHER_FORMS = {
    "details": "why prod/api-7 -f example:pending --details",
    "score": "score prod/api-2 -f example:pending",
    "verify": "verify -f example:pending",
    "json": "queues -f example:gang -o json",
    "yaml": "queues -f example:gang -o yaml",
}
NARROW_SCREEN = "simulate-upgrade"
"""The screen that also has a golden file at 80 columns."""


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    """Give the files short names, since the answers repeat them."""
    monkeypatch.chdir(tmp_path)
    for name, report in CLUSTERS.items():
        shutil.copy(REPORTS / f"{report}.yaml", name)
    shutil.copy(KUEUE / "02-quota-in-use" / "cluster.yaml", "kueue.yaml")
    (manifest,) = re.findall(r"^```yaml\n(# web\.yaml\n.*?)^```", TUTORIAL.read_text(), re.M | re.S)
    Path("web.yaml").write_text(manifest)
    Path("shop.json").write_text(json.dumps({"kind": "List", "items": mistakes.cluster()}))
    wrong = with_field(
        mistakes.deployment(), (*mistakes.POD, "nodeSelector", "pool"), "aplications"
    )
    Path("mistake.json").write_text(json.dumps(wrong))
    misplaced = with_field(mistakes.deployment(), ("spec", "hostname"), "shop")
    Path("refusal.json").write_text(json.dumps(misplaced, indent=2))


@pytest.mark.parametrize("name", SCREENS)
def test_screen_follows_the_form_and_equals_its_golden_file(name, golden):
    screen = ask(*SCREENS[name].split()).out

    assert form_faults(screen, has_headline=name != "check") == []
    golden(f"screens/{name}.txt", f"$ kschedx {SCREENS[name]}\n{screen}")


@pytest.mark.parametrize("name", SCREENS)
def test_screen_at_80_columns_has_the_words_of_its_golden_file(name):
    _, _, wide = (GOLDENS / "screens" / f"{name}.txt").read_text("utf-8").partition("\n")

    narrow = on_terminal(SCREENS[name].split(), columns=80)

    assert too_wide(narrow, 80) == []
    assert words(narrow) == words(wide)


def test_narrow_screen_equals_its_golden_file(golden):
    command = SCREENS[NARROW_SCREEN]
    screen = on_terminal(command.split(), columns=80)

    golden(f"screens/{NARROW_SCREEN}-at-80.txt", f"$ kschedx {command}\n{screen}")


@pytest.mark.parametrize("name", OTHER_FORMS)
def test_other_form_equals_its_golden_file(name, golden):
    command = OTHER_FORMS[name]

    golden(f"screens/{name}.txt", f"$ kschedx {command}\n{ask(*command.split()).out}")


def test_no_other_case_has_a_golden_screen():
    folders = GOLDENS, FIXTURES / "cases", FIXTURES / "volcano"
    files = {path for folder in folders for path in folder.rglob("*.txt")}
    lists_of_fields = set(GOLDENS.glob("snapshot/*.txt"))
    names = *SCREENS, *OTHER_FORMS, f"{NARROW_SCREEN}-at-80"

    assert files - lists_of_fields == {GOLDENS / "screens" / f"{name}.txt" for name in names}


def test_golden_screens_show_every_label():
    text = "".join((GOLDENS / "screens" / f"{name}.txt").read_text("utf-8") for name in SCREENS)

    unseen = [label for label in Label if not re.search(rf"(?m)^ +{label}  +\S", text)]
    assert unseen == [
        Label.VALUES
    ]  # it takes helm, so tests/input/repository/test_helm_values.py has it
