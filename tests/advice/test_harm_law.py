"""Every eviction, dip, broken budget and loss of data in a shown outcome is on the short screen.

And all that a card says of a workload's Ready pods agrees with its effect, and so with itself.
"""

import json
import random
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.case_files import FIXTURES, UPGRADE_CASES
from tests.harms import contradictions, shown_answer, unsaid_harm
from tests.questions import QUESTIONS, ask
from tests.replay.simulate.clusters import Raw, budget, deployment, node, pod, stateful_set

HIGH = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "high"},
    "value": 20,
}
NAMES = ("cart", "mail", "feed", "auth", "search", "billing")
SEEDS = (0, 1, 6, 8, 17)
COMMANDS = (
    "why deploy/run",
    "preempt deploy/run",
    "preempt deploy/run --priority-class high",
    "simulate-upgrade deploy/cart",
    "simulate-upgrade deploy/run",
    "simulate-drain n1",
    "simulate-upgrade --nodes pool=a",
)


def answered(*question: str) -> tuple[dict, str]:
    return json.loads(ask(*question, "-o", "json").out), ask(*question).out


def crowded(seed: int) -> list[Raw]:
    """Return a nearly full cluster in which pods of Deployment run wait."""
    choose = random.Random(seed).choice
    free = {f"n{number}": 4 for number in range(1, choose((3, 4, 5)))}
    items = [HIGH, *(node(name, labels={"pool": "a"}) for name in free)]

    def places(cpu: int, count: int) -> Iterator[str]:
        for _ in range(count):
            if roomy := [name for name in free if free[name] >= cpu]:
                free[name := choose(roomy)] -= cpu
                yield name

    for name in NAMES:
        cpu, more = choose((1, 1, 2)), {"priority": choose((0, 0, 5, 9))}
        more |= choose(({}, {}, {"volumes": [{"name": "scratch", "emptyDir": {}}]}))
        kind = deployment if name == "cart" else choose((deployment, deployment, stateful_set, pod))
        nodes = [*places(cpu, 1 if kind is pod else choose((1, 2, 3)))]
        if nodes and kind is pod:
            items.append(pod(name, str(cpu), on=nodes[0], **more))
        elif nodes:
            items += kind(name, str(cpu), *nodes, **more)
            if rule := choose(({}, {}, {"maxUnavailable": 1}, {"minAvailable": len(nodes)})):
                allowed = {"disruptionsAllowed": rule.get("maxUnavailable", 0)}
                items.append(budget(name, name, **rule) | {"status": allowed})
    cpu = choose((2, 3))
    nodes = [*places(cpu, choose((0, 1))), *[""] * choose((1, 2, 3))]
    return [*items, *deployment("run", str(cpu), *nodes, priority=choose((0, 7, 10)))]


def answered_in(items: list[Raw], command: str, folder: Path) -> tuple[dict, str]:
    (file := folder / "cluster.json").write_text(json.dumps(items))
    return answered(*command.split(), "-f", str(file), "--complete", "-q")


@pytest.mark.law
@pytest.mark.parametrize("name", QUESTIONS)
def test_screen_of_a_case_has_all_harm(name: str) -> None:
    report, screen = shown_answer(name)
    cards = [(report, screen)]
    if report["kind"] == "CheckReport":
        texts = re.split(r"(?m)^(?=\w+\[[\w-]+\]: )", screen)[1:]
        problems = ({**each, "kind": "Problem"} for each in report["problems"])
        cards = list(zip(problems, texts, strict=True))

    assert [harm for card in cards for harm in unsaid_harm(*card)] == []
    assert [claim for card in cards for claim in contradictions(*card)] == []


@pytest.mark.law
@pytest.mark.parametrize("name", UPGRADE_CASES)
def test_screen_of_a_rollout_has_all_harm(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(FIXTURES / "cases" / name)
    options = *UPGRADE_CASES[name].arguments, "-f", "cluster.yaml", "--complete", "-q"

    card = answered("simulate-upgrade", *options)

    assert (unsaid_harm(*card), contradictions(*card)) == ([], [])


@pytest.mark.law
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("seed", SEEDS)
def test_screen_of_a_crowded_cluster_says_all_harm(seed: int, command: str, tmp_path: Path) -> None:
    card = answered_in(crowded(seed), command, tmp_path)

    assert (unsaid_harm(*card), contradictions(*card)) == ([], [])


FULL = [*map(node, ("n1", "n2")), *deployment("cart", "3", "n1", "n2")]
PREEMPTING = [*FULL, *deployment("run", "3", "", priority=9)]
GUARD = budget("cart", "cart", minAvailable=2) | {"status": {"disruptionsAllowed": 0}}
SPLIT = [*map(node, ("n1", "n2")), *deployment("cart", "2", "n1", "n2")]
SCRATCH = {"volumes": [{"name": "scratch", "emptyDir": {}}]}
HIGH = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "high"},
    "value": 9,
}
SURGING = [
    node("n1"),
    HIGH,
    *deployment("cart", "2", "n1"),
    *deployment("run", "2", "n1", priority=9, priorityClassName="high"),
]


@pytest.mark.parametrize(
    ("items", "command", "kinds"),
    [
        (PREEMPTING, "why deploy/run", {"eviction", "no return"}),
        ([*PREEMPTING, GUARD], "preempt deploy/run", {"eviction", "no return", "budget"}),
        ([*SPLIT, *deployment("run", "3", "")], "why deploy/run", {"move"}),
        ([node("n1"), *stateful_set("db", "1", "n1", "n1")], "simulate-upgrade sts/db", {"dip"}),
        (
            SURGING,
            "simulate-upgrade deploy/run --requests cpu=3 --details",
            {"no return", "displaced"},
        ),
        (FULL, "simulate-drain n1", {"loss"}),
        ([*SPLIT, *deployment("x", "0", "n1", **SCRATCH)], "simulate-drain n1", {"dip", "data"}),
    ],
)
def test_law_fails_if_a_line_is_removed(items, command: str, kinds: set, tmp_path: Path) -> None:
    report, screen = answered_in(items, command, tmp_path)
    # The verdict repeats the worst line of the table, or stands for it.
    rest = "nothing" + screen[screen.index("\n\n") :] if "assessment" in report else screen
    rest = re.sub(r"(?m)^ +Preemption +with a higher.*\n", "", rest)  # it may name a moved pod
    rest = re.sub(r"\S+ then stays\s+short", "", rest)  # the verdict names the victim too
    # The label stays, as the next row may share it.
    emptied = [rest] + [
        f"{rest[: line.end(1)]}nothing{rest[line.end() :]}"
        for line in re.finditer(r"(?m)^( +(?:\w+  +)?)\S.*", rest)
    ]

    assert unsaid_harm(report, screen) == []
    assert {harm.kind for each in emptied for harm in unsaid_harm(report, each)} >= kinds


def test_law_of_agreement_fails_for_a_wrong_number(tmp_path: Path) -> None:
    alone = [node("n1"), *deployment("cart", "3", "n1")]
    report, screen = answered_in(alone, "simulate-drain n1", tmp_path)

    assert contradictions(report, screen) == []
    assert contradictions(report, screen.replace("with no Ready pod", "with 1 of 1 pods Ready", 1))
    assert contradictions(report, re.sub(r"(default/cart +1 +)0", r"\g<1>1", screen))
