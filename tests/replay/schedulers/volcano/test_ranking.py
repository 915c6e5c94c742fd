"""`score` shows the scores by which Volcano chooses a node, and `--scheduler volcano` is usable."""

import gzip
import itertools
import json

import pytest

from kschedx.cli.main import run
from kschedx.replay.schedulers.volcano.configuration import parse_text
from kschedx.replay.schedulers.volcano.scheduler import VolcanoScheduler
from tests.conformance.vectors import VECTORS
from tests.conformance.volcano import cluster_of
from tests.replay.schedulers.volcano.objects import gang, node, queue

CASES_PER_FAMILY = 8
BUSY = [node("busy", 6), node("empty", 6), queue("q"), *gang("old", "3", on="busy")]


def configuration(*plugins, actions="enqueue, allocate, backfill"):
    names = [{"name": "gang"}, {"name": "predicates"}]
    return {"actions": actions, "tiers": [{"plugins": [*names, *plugins]}]}


@pytest.fixture
def score(tmp_path, capsys):
    def ask(target, objects, settings, *options):
        (tmp_path / "c.json").write_text(json.dumps({"kind": "List", "items": objects}))
        arguments = ["score", target, "-f", str(tmp_path / "c.json"), *options]
        if settings is not None:
            (tmp_path / "s.json").write_text(json.dumps(settings))
            arguments += ["--scheduler-config", str(tmp_path / "s.json")]
        assert run(arguments) == 0
        return " ".join(capsys.readouterr().out.split())

    return ask


NODEORDER = {"name": "nodeorder"}
BINPACK = {"name": "binpack", "arguments": {"binpack.weight": 10}}
SCREENS = {
    "nodeorder spreads": (
        [*BUSY, *gang("new", "1")],
        configuration(NODEORDER),
        ["empty has the highest score", "leastrequested +25", "tainttoleration 300"],
    ),
    "binpack packs": (
        [*BUSY, *gang("new", "1")],
        configuration(NODEORDER, BINPACK),
        ["busy has the highest score", "binpack 667", "binpack +500", "binpack 10"],
    ),
    "a lead that rounding hides": (
        [node("large", 1000), node("small", 900), queue("q"), *gang("new", "1")],
        configuration({"name": "binpack"}),
        ["small has the highest score", "small leads large by less than 1"],
    ),
    "a plugin whose scores are turned off": (
        [*BUSY, *gang("new", "1")],
        configuration({**BINPACK, "enableNodeOrder": False}),
        ["busy and empty tie", "at random"],
    ),
    "a pod without requests, which backfill places": (
        [*BUSY, *gang("new", "0")],
        configuration(NODEORDER),
        ["empty has the highest score"],
    ),
    "no action for the pod": (
        [*BUSY, *gang("new", "0")],
        configuration(NODEORDER, actions="enqueue, allocate"),
        ["no action of the scheduler looks for a node"],
    ),
    "a gang that does not start": (
        [*BUSY, *gang("new", "1", "9")],
        configuration(NODEORDER),
        ["empty has the highest score", "It is not bound now: 1 of the 2 pods"],
    ),
    "an earlier pod of the session": (
        [*BUSY, *gang("early", "5"), *gang("new", "1")],
        configuration(NODEORDER),
        ["busy has the highest score", "first finds nodes for ml/early-worker-0"],
    ),
    "a pod that runs": (
        [*BUSY, *gang("new", "1", on="busy")],
        configuration(NODEORDER),
        ["is already on busy", "empty has the highest score"],
    ),
    "a pod that fits nowhere": (
        [*BUSY, *gang("new", "9")],
        configuration(NODEORDER),
        ["fits no node"],
    ),
    "a pod that gets room by an eviction": (
        [node("n1"), queue("q"), *gang("old", "2", "2", on="n1", least=1), *gang("new", "1")],
        configuration({"name": "proportion"}, actions="enqueue, allocate, preempt"),
        ["new-worker-0 waits for pods that leave node n1, so there is nothing to score"],
    ),
    "a plugin that is not replayed": (
        [*BUSY, *gang("new", "1")],
        configuration(NODEORDER, {"name": "task-topology"}),
        ["undecided: empty would win, but task-topology is not replayed"],
    ),
    "an unknown configuration": (
        [*BUSY, *gang("new", "1")],
        None,
        ["Assumed the scheduler's default configuration"],
    ),
    "more nodes than Volcano scores": (
        [*BUSY, *(node(f"n{number}") for number in range(99)), *gang("new", "1")],
        configuration(NODEORDER),
        ["stops after finding 100 nodes"],
    ),
}


@pytest.mark.parametrize(("objects", "settings", "phrases"), SCREENS.values(), ids=SCREENS)
def test_score_ranks_by_the_plugins_of_volcano(score, objects, settings, phrases):
    screen = score("ml/new-worker-0", objects, settings)
    assert [phrase for phrase in phrases if phrase not in screen] == [], screen


@pytest.mark.parametrize("target", ["vcjob/train", "vcjob/ml/train", "job/train"])
def test_score_takes_the_first_waiting_pod_of_a_job(target, capsys):
    assert run(["score", target, "-f", "example:gang"]) == 0
    assert capsys.readouterr().out.startswith("ml/train-worker-0 would get gpu-2")


def test_score_takes_the_first_waiting_pod_of_a_pod_group(score):
    screen = score("podgroup/new", [*BUSY, *gang("new", "1", "1")], configuration(NODEORDER))
    assert screen.startswith("ml/new-worker-0: empty has the highest score")


def test_ranking_agrees_with_the_session_on_recorded_clusters():
    ranked_count = 0
    for path in sorted(VECTORS.glob("volcano*/*.cases.jsonl.gz")):
        with gzip.open(path) as file:
            cases = [json.loads(line) for line in itertools.islice(file, CASES_PER_FAMILY)]
        for case in cases:
            scheduler = VolcanoScheduler(parse_text(case["conf"]))
            cluster = cluster_of(case["objects"])
            for key, chosen in list(scheduler.run_batch_session(cluster).binds.items())[:3]:
                pod = cluster.waiting[key]
                ranked = scheduler.rank(pod, cluster)
                assert chosen in ranked.best_nodes, case["id"]
                assert ranked.best_nodes == scheduler.attempt(pod, cluster).best_nodes
                totals = {name: score.total for name, score in ranked.scores.items()}
                if totals:
                    ranked_count += 1
                    best_totals = {totals[name] for name in ranked.best_nodes}
                    assert best_totals == {max(totals.values())}, case["id"]
    assert ranked_count > 20


@pytest.mark.parametrize(
    "command",
    [
        "simulate-drain gpu-1",
        "simulate-failure gpu-1",
        "simulate-upgrade --nodes all",
        "try kubectl delete pod embed-worker-0 -n ml",
    ],
)
def test_choosing_volcano_gives_the_verdict_that_the_scheduler_name_gives(command, capsys):
    name, *arguments = command.split()
    assessments = []
    for option in ([], ["--scheduler", "volcano"]):
        run([name, "-f", "example:gang", "-o", "json", *option, *arguments])
        output = capsys.readouterr().out
        assert ("applies only to pods whose schedulerName" in output) == bool(option)
        assessments.append(json.loads(output)["assessment"])
    assert assessments[0] == assessments[1]


@pytest.mark.parametrize(("is_required", "has_points"), [(True, False), (False, True)])
def test_only_the_preferred_affinity_of_a_running_pod_gives_points(score, is_required, has_points):
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {}}
    rule = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    if not is_required:
        weighted = {"weight": 1, "podAffinityTerm": term}
        rule = {"preferredDuringSchedulingIgnoredDuringExecution": [weighted]}
    old = gang("old", "3", on="busy", affinity={"podAffinity": rule})
    objects = [node("busy", 6), node("empty", 6), queue("q"), *old, *gang("new", "1")]

    screen = score(f"ml/{objects[-1]['metadata']['name']}", objects, configuration(NODEORDER))

    assert ("podaffinity 200" in screen) == has_points
