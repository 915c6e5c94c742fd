"""Every recorded session has the outcome that the real Volcano scheduler gave it."""

import gzip
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest

from kschedx.model.api.volcano import GROUP_ANNOTATION
from tests.conformance.volcano import Object, replay
from tests.judges.volcano.compare import differences
from tests.questions import ask_about

VECTORS: Final = Path(__file__).parents[1] / "fixtures" / "conformance" / "volcano"
FAMILIES: Final = sorted(
    path.name.removesuffix(".cases.jsonl.gz") for path in VECTORS.glob("*.cases.jsonl.gz")
)
SHOWN_CASES: Final = 3
SHOWN_DIFFERENCES: Final = 4


def lines(name: str) -> list[Any]:
    with gzip.open(VECTORS / f"{name}.jsonl.gz", "rt") as file:
        return [json.loads(line) for line in file]


def test_nine_families_are_recorded() -> None:
    assert len(FAMILIES) == 9
    assert {len(lines(f"{family}.cases")) for family in FAMILIES} == {60}


@pytest.mark.parametrize("family", FAMILIES)
def test_replayed_sessions_equal_the_recorded(family: str) -> None:
    pairs = zip(lines(f"{family}.verdicts"), lines(f"{family}.cases"), strict=True)
    failed = [
        "\n  ".join([want["id"], *found[:SHOWN_DIFFERENCES]])
        for want, case in pairs
        if (found := differences(want, replay(case)))
    ]

    if failed:
        shown = "\n".join(failed[:SHOWN_CASES])
        pytest.fail(f"{len(failed)} cases differ\n{shown}", pytrace=False)


@pytest.mark.parametrize(
    "fact", lines("facts"), ids=lambda fact: f"{fact['id'].partition('/')[0]}: {fact['statement']}"
)
def test_replay_shows_the_recorded_behaviour(fact: Object) -> None:
    [cycle] = replay(fact)["cycles"]
    found = {**cycle, "bind_count": len(cycle["binds"])}

    assert {field: found[field] for field in fact["expected"]} == fact["expected"]


def seen(field: Object) -> list[Any]:
    """Return the values that a recorded field has had in the runs."""
    return field["set"] if "set" in field else [field["v"]]


def preemption_cases() -> Iterator[tuple[Object, str, list[list[str]]]]:
    """Yield the cases in which one job waits, with its first pod and the recorded sets of victims.

    Volcano has bound nothing in the first cycle, and has either always evicted in it, or never.
    """
    for family in ("preempt", "reclaim", "tiers", "mixed"):
        for case, real in zip(lines(f"{family}.cases"), lines(f"{family}.verdicts"), strict=True):
            waiting = [
                item["metadata"]
                for item in case["objects"]
                if item["kind"] == "Pod"
                and not item["spec"].get("nodeName")
                and item["status"]["phase"] == "Pending"
            ]
            jobs = {
                (pod["namespace"], pod.get("annotations", {}).get(GROUP_ANNOTATION))
                for pod in waiting
            }
            if real.get("error") or len(jobs) != 1 or "shuffle" in case["conf"]:
                continue
            first = real["cycles"][0]
            victims = seen(first["evictions"])
            always = all(victims) and "not_listed" not in first["evictions"]
            never = not any(any(seen(cycle["evictions"])) for cycle in real["cycles"])
            if (always or never) and not any(seen(first["binds"])):
                yield case, f"{waiting[0]['namespace']}/{waiting[0]['name']}", victims


def test_preempt_names_the_recorded_victims_and_says_if_chance_picks_them(tmp_path: Path) -> None:
    cases = list(preemption_cases())
    for case, pod, victim_sets in cases:
        settings = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "volcano-scheduler-configmap", "namespace": "volcano-system"},
            "data": {"volcano-scheduler.conf": case["conf"]},
        }
        objects = [*case["objects"], settings]

        answer = ask_about(tmp_path, objects, "preempt", pod, "--no-fixes", "-o", "json")

        report = json.loads(answer.out)
        named = sorted(line["pod"] for line in report["victimTable"]["pods"])
        assert named in map(sorted, victim_sets), case["id"]
        assert (len(report["evicted"]), report["notChecked"]) == (len(named), False), case["id"]
        assert bool(report["victimTable"]["chance"]) == (len(victim_sets) > 1), case["id"]
    assert len(cases) == 34
