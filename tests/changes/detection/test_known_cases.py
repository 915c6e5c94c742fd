"""The law of the lists: a case that follows from others has the result of its own simulation."""

import json
import os
import random

import pytest

from kschedx.answers.nodes.known_cases import KnownCases
from kschedx.answers.nodes.node_cases import Case
from tests.questions import ask_about
from tests.replay.simulate.clusters import (
    budget,
    daemon_set,
    deployment,
    node,
    pod,
    spread_over_nodes,
    stateful_set,
)

SEED = os.environ.get("KSCHEDX_LISTS_SEED", "")
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
APART = {"labelSelector": {"matchLabels": {"app": "c"}}, "topologyKey": "kubernetes.io/hostname"}
QUESTIONS = {
    "failures": ("simulate-failure", "--each", "node"),
    "drains": ("simulate-drain", "--each", "--ignore-daemonsets"),
}


def cluster(draw):
    """Return some workloads on nodes that are roomy, or that are alike and nearly full."""
    names = [f"n{number:02}" for number in range(draw.randrange(16, 22))]
    is_roomy = draw.random() < 0.7
    objects = [node(name, "8" if is_roomy else "3") for name in names]
    objects += daemon_set("agent", "100m", *names)
    for app in ("a", "b", "c"):
        homes = draw.choices(names, k=draw.randrange(6, 24)) if is_roomy else names[2:]
        rules = spread_over_nodes(app) if draw.random() < 0.15 else {}
        objects += deployment(app, draw.choice(["300m", "500m", "900m"]), *homes, **rules)
        rule = draw.choice([{}, {"maxUnavailable": 1}, {"minAvailable": len(homes) - 2}])
        objects += [budget(app, app, **rule)] if rule else []
    extras = [
        deployment("single", "100m", draw.choice(names)),
        stateful_set("db", "100m", *draw.sample(names, 2)),
        [pod("bare", "100m", on=draw.choice(names))],
        [pod("waiting", "20")],
    ]
    return objects + [item for extra in draw.sample(extras, 2) for item in extra]


def answer(folder, objects, question, monkeypatch):
    simulated, simulate = [], Case.simulate
    with monkeypatch.context() as patch:
        patch.setattr(Case, "simulate", lambda case: simulated.append(case) or simulate(case))
        out = ask_about(folder, objects, *QUESTIONS[question], "--no-fixes", "-o", "json").out
    return json.loads(out), len(simulated)


@pytest.mark.law
@pytest.mark.parametrize("question", QUESTIONS)
@pytest.mark.parametrize("number", range(8))
def test_list_equals_the_full_simulation(number, question, tmp_path, monkeypatch):
    objects = cluster(random.Random(f"{SEED}{number}"))
    quick, fewer = answer(tmp_path, objects, question, monkeypatch)
    monkeypatch.setattr(KnownCases, "derive_result", lambda *_: None)
    full, simulations = answer(tmp_path, objects, question, monkeypatch)

    assert fewer < simulations == len(full["cases"])
    assert quick == full


@pytest.mark.parametrize("question", QUESTIONS)
@pytest.mark.parametrize(
    ("rules", "simulations"),
    [({}, 2), ({"affinity": {"podAntiAffinity": {REQUIRED: [APART]}}}, 4)],
    ids=["fit elsewhere", "alike"],
)
def test_only_the_open_cases_are_simulated(question, rules, simulations, tmp_path, monkeypatch):
    names = [f"n{number:02}" for number in range(20)]
    objects = [
        *(node(name, "8") for name in names),
        *deployment("a", "1", *names[:16], **rules),
        *deployment("b", "1", *names[:12], *names[16:18], **rules),
    ]

    report, count = answer(tmp_path, objects, question, monkeypatch)

    assert (len(report["cases"]), count) == (20, simulations)
