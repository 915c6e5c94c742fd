"""`preempt` for a gang of Volcano: whom it evicts, what follows, or which rule forbids it."""

import json
from pathlib import Path
from typing import Any, Final

import pytest

from tests.cases.gang_clusters import (
    BREAKS_GANGS,
    GANG_OFF,
    annotated,
    cluster,
    new,
    old,
    owned,
    priority_class,
    settings,
    with_spec,
)
from tests.form import form_faults
from tests.output.render.schemas import checked
from tests.questions import ask, ask_about
from tests.replay.schedulers.volcano.objects import Object, gang, node, queue
from tests.screens import flat

AVOIDS_OLD: Final = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {
                "labelSelector": {"matchLabels": {"job": "old"}},
                "topologyKey": "kubernetes.io/hostname",
            }
        ]
    }
}


def report_on(folder: Path, objects: list[Object], *arguments: str) -> dict[str, Any]:
    answer = ask_about(folder, cluster(*objects), "preempt", "pg/new", "-o", "json", *arguments)
    return checked(answer.out)


CAPACITY_FIRST: Final = settings(first="{name: gang}, {name: capacity}", second="")
FORBIDDEN: Final[dict[str, tuple[list[Object], str, str]]] = {
    "no preempt": (
        [settings("enqueue, allocate, reclaim"), *old(), *new()],
        "action-not-configured",
        "the actions in Volcano's configuration lack preempt",
    ),
    "no reclaim": (
        [settings("enqueue, allocate, preempt"), *old(queue="other"), *new()],
        "action-not-configured",
        "lack reclaim",
    ),
    "not enqueued": (
        [*old(), *with_spec(new(), minResources={"cpu": "2"})],
        "group-not-admitted",
        "the gang is not enqueued",
    ),
    "not enqueued, and no action": (
        [settings("enqueue, allocate"), *old(), *with_spec(new(), minResources={"cpu": "2"})],
        "action-not-configured",
        "lack preempt and reclaim",
    ),
    "at its minimum": ([*old(4), *new()], "group-at-minimum", "below its minMember of 4"),
    "at its minimum after one eviction": (
        [*old(3), *new("1", "1")],
        "group-at-minimum",
        "the gang plugin (enablePreemptable) protects further pods of PodGroup old",
    ),
    "equal priority": (
        [*with_spec(old(), priorityClassName="high"), *new()],
        "priority-not-lower",
        "its priority of 100 (priorityClassName high) is not above the 100 of PodGroup old",
    ),
    "system pods": (
        [*old(priorityClassName="system-node-critical"), *new()],
        "system-pod",
        "the conformance plugin protects",
    ),
    "drf": (
        [settings(first="{name: priority}, {name: drf}"), *old(), *new("3")],
        "plugin-refuses",
        "the drf plugin (enablePreemptable) protects further pods of PodGroup old",
    ),
    "opted out": (
        [*annotated(old(), **{"volcano.sh/preemptable": "false"}), *new()],
        "not-preemptable",
        'volcano.sh/preemptable: "false"',
    ),
    "not reclaimable": (
        [queue("other", reclaimable=False), *old(queue="other"), *new()],
        "queue-not-reclaimable",
        "queue other has reclaimable: false",
    ),
    "own share, reached by the third pod": (
        [*old(queue="other"), *new("1", "1", "1")],
        "no-room-for-queue",
        "queue q would exceed its share (by weight)",
    ),
    "own capability": (
        [queue("q", capability={"cpu": "1"}), *old(queue="other"), *new("2")],
        "no-room-for-queue",
        "queue q would exceed its capability",
    ),
    "their share": (
        [
            CAPACITY_FIRST,
            queue("q", deserved={"cpu": "2"}),
            queue("other", deserved={"cpu": "4"}),
            *old(queue="other"),
            *new(),
        ],
        "queue-within-share",
        "queue other gives back only what exceeds its share (by deserved)",
    ),
    "never preempts": (
        [*old(), *new(preemptionPolicy="Never")],
        "never-preempts",
        "pod new-worker-0 has preemptionPolicy Never",
    ),
    "beyond the minimum": (
        [*gang("old", "3", on="n1", least=0), *new(on="n1"), new("1", "1")[2]],
        "group-not-starving",
        "its minMember of 1 is met already",
    ),
    "pods of another scheduler": (
        [*old(schedulerName="default-scheduler")[1:], *new()],
        "not-in-group",
        "no PodGroup, and Volcano evicts only pods that have one",
    ),
    "a free node too": (
        [
            settings("enqueue, allocate, reclaim", second="{name: predicates}"),
            node("n2"),
            *old(0, queue="other"),
            *new("4", "4"),
        ],
        "reclaim-skips-free-node",
        "needs the free room on n2",
    ),
    "too large": ([*old(), *new("5")], "no-node-even-if-empty", "no node would take pod"),
    "anti-affinity": (
        [*gang("old", "1", on="n1", least=0), *new(affinity=AVOIDS_OLD)],
        "rule-outlives-victims",
        "does not check those again after an eviction",
    ),
}


@pytest.mark.parametrize("case", FORBIDDEN)
def test_preempt_and_why_name_the_rule_that_forbids_evictions(case: str, tmp_path: Path) -> None:
    objects, code, words = FORBIDDEN[case]

    report = report_on(tmp_path, objects, "--no-fixes")
    why = ask_about(tmp_path, cluster(*objects), "why", "pg/new", "--no-fixes", "--details").out
    screen = ask_about(tmp_path, cluster(*objects), "preempt", "pg/new", "--no-fixes").out

    assert report["message"].startswith("No: Volcano would evict nothing for PodGroup ml/new, as")
    assert (report["gang"]["reasonCode"], report["evicted"]) == (code, [])
    assert words in report["gang"]["reason"]
    assert f"cannot help: {report['gang']['reason']}" in flat(why)
    assert list(form_faults(screen)) == []


@pytest.mark.parametrize(
    ("case", "codes"),
    [
        ("no preempt", ["enable-action"]),
        ("no reclaim", ["enable-action"]),
        ("at its minimum", ["stop-protecting"]),
        ("drf", ["stop-protecting"]),
        ("not reclaimable", ["make-reclaimable"]),
    ],
)
def test_a_fix_lifts_the_rule_and_starts_the_gang(
    case: str, codes: list[str], tmp_path: Path
) -> None:
    fixes = report_on(tmp_path, FORBIDDEN[case][0])["fixes"]["items"]

    assert codes in [
        [step["code"] for step in fix["steps"]]
        for fix in fixes
        if fix["complete"] and not fix["isDetail"]
    ]


def test_no_fix_enables_an_action_that_would_evict_nothing(tmp_path: Path) -> None:
    objects = [settings("enqueue, allocate"), *with_spec(old(), priorityClassName="high"), *new()]

    fixes = report_on(tmp_path, objects, "--all-fixes")["fixes"]["items"]

    assert [step["code"] for fix in fixes for step in fix["steps"]] == ["add-node"]


OPERATOR: Final = {"apiVersion": "kubeflow.org/v2beta1", "kind": "MPIJob"}
PINNED: Final = {"kubernetes.io/hostname": "n1"}


@pytest.mark.parametrize(
    ("objects", "action", "then", "broken"),
    [
        ([*old(3), *new()], "preempt", "is gone for good", []),
        ([*owned(old(3)), *new()], "preempt", "stays Pending; its gang keeps enough pods", []),
        ([*owned(old(3, queue="other")), *new()], "reclaim", "stays Pending", []),
        ([*owned(old(3), OPERATOR), *new()], "preempt", "not checked", []),
        ([node("n2"), *owned(old(3)), *new(nodeSelector=PINNED)], "preempt", "moves to n2", []),
        (
            [BREAKS_GANGS, *owned(old(4)), *new()],
            "preempt",
            "stays Pending; breaks its gang",
            [{"podGroup": "ml/old", "minMember": 4, "remaining": 3}],
        ),
    ],
)
def test_preempt_says_what_becomes_of_a_victim_and_its_gang(
    objects: list[Object], action: str, then: str, broken: list[Object], tmp_path: Path
) -> None:
    report = report_on(tmp_path, objects)

    assert report["message"].startswith(f"Yes: Volcano would evict 1 pod by its action {action}")
    [line] = report["victimTable"]["pods"]
    assert line["then"].startswith(then)
    assert report["gang"]["brokenGangs"] == broken


@pytest.mark.parametrize(
    ("policy", "then", "remaining"),
    [
        ({"event": "PodFailed", "action": "AbortJob"}, "stays Pending; breaks its gang", 3),
        ({"event": "PodEvicted", "action": "RestartJob"}, "stays Pending; its job restarts", 0),
        ({"events": ["*"], "action": "AbortJob"}, "its job ends", 0),
        ({"event": "*", "action": "AbortJob", "timeout": "5m"}, "not checked; breaks its gang", 3),
    ],
)
def test_the_policy_of_a_volcano_job_decides_what_becomes_of_its_pods(
    policy: Object, then: str, remaining: int, tmp_path: Path
) -> None:
    kind = {"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job"}
    job = kind | {"metadata": {"name": "old", "namespace": "ml"}, "spec": {"policies": [policy]}}

    report = report_on(tmp_path, [BREAKS_GANGS, job, *owned(old(4), kind), *new()])

    assert [line["then"] for line in report["victimTable"]["pods"]] == [then]
    assert [gang["remaining"] for gang in report["gang"]["brokenGangs"]] == [remaining]


def test_a_later_tier_is_named_if_it_offers_pods_of_equal_priority(tmp_path: Path) -> None:
    objects = [settings(second="{name: drf}"), *old(), *gang("new", "1")]

    rows = report_on(tmp_path, objects)["rows"]

    assert [row["text"] for row in rows if not row["isDetail"]] == [
        "the drf plugin offers the victims, "
        "as the tier with priority, gang and conformance offers none"
    ]


def test_both_tiers_are_named_if_the_second_breaks_a_gang(tmp_path: Path) -> None:
    objects = [settings(second="{name: drf}"), *old(3), *new("1", "1")]

    rows = report_on(tmp_path, objects)["rows"]

    assert (
        "the priority, gang and conformance plugins offer only some of the victims, "
        "and the drf plugin in another tier the rest"
    ) in [row["text"] for row in rows]


@pytest.mark.parametrize("scheduler", ["volcano", "default-scheduler"])
def test_a_selector_that_no_node_has_is_named_before_the_lack_of_room(
    scheduler: str, tmp_path: Path
) -> None:
    running = old() if scheduler == "volcano" else old(schedulerName=scheduler)[1:]
    objects = cluster(*running, *new(nodeSelector={"pool": "gpu"}))

    screen = flat(ask_about(tmp_path, objects, "why", "pg/new").out)

    assert "pool=gpu" in screen.partition(". ")[0]
    assert "It waits until" not in screen


def test_a_queue_beyond_its_share_is_not_blamed_beside_the_gang_plugin(tmp_path: Path) -> None:
    queues = queue("q", deserved={"cpu": "1"}), queue("other", deserved={"cpu": "3"})

    report = report_on(tmp_path, [CAPACITY_FIRST, *queues, *old(4, queue="other"), *new()])

    assert report["gang"]["reasonCode"] == "group-at-minimum"
    assert [row for row in report["rows"] if row["label"] == "Preemption"] == []


def test_a_gang_evicts_the_pods_that_start_ahead_of_it(tmp_path: Path) -> None:
    oldest_first = "{name: priority, enableJobOrder: false}"
    objects = [settings(first=oldest_first), *gang("early", "4", least=0), *new("4")]

    report = report_on(tmp_path, objects)

    assert report["message"].startswith("Yes")
    assert [line["pod"] for line in report["victimTable"]["pods"]] == ["ml/early-worker-0"]


def test_no_fix_allows_evictions_that_are_in_vain(tmp_path: Path) -> None:
    unfair = settings(first="{name: gang}, {name: conformance}", second="{name: predicates}")
    objects = [unfair, *owned(gang("early", "4", on="n1")), *new("4")]

    fixes = report_on(tmp_path, objects, "--all-fixes")["fixes"]["items"]

    assert "stop-protecting" not in [step["code"] for fix in fixes for step in fix["steps"]]


def test_evictions_are_in_vain_if_the_victims_take_the_room_back(tmp_path: Path) -> None:
    first = settings(first=f"{GANG_OFF}, {{name: conformance}}", second="{name: predicates}")
    victim = owned(gang("early", "4", on="n1"))

    report = report_on(tmp_path, [first, *victim, *new("4")])

    assert report["gang"]["result"] == "evicts-in-vain"
    assert "the replacements of the victims get the room" in report["message"]
    for target in ("pg/new", "queue/q"):
        objects = cluster(first, *victim, *new("4"))
        why = ask_about(tmp_path, objects, "why", target, "--exit-code")
        assert f"but then {report['gang']['reason']}" in flat(why.out)
        assert "It waits until" not in why.out
        assert why.code == 1


@pytest.mark.parametrize(
    ("option", "opening"),
    [
        ("--priority-class=high", "Yes, with PriorityClass high (100):"),
        ("--priority=7", "Yes, with a new PriorityClass of value 7:"),
        ("--priority=0", "No, with a new PriorityClass of value 0:"),
        ("--priority-class=polite", "No, with PriorityClass polite (500):"),
    ],
)
def test_an_assumed_priority_is_that_of_the_pod_group(
    option: str, opening: str, tmp_path: Path
) -> None:
    polite = priority_class("polite", 500, preemptionPolicy="Never")

    report = report_on(tmp_path, [polite, *old(), *gang("new", "1")], option)

    assert report["message"].startswith(opening)


@pytest.mark.parametrize(
    ("objects", "opening", "exit_code"),
    [
        (new("1", "1"), "Not needed: all 2 waiting pods of PodGroup ml/new would start", 0),
        (new(on="n1"), "Not needed: no pod of PodGroup ml/new waits", 0),
        ([*old(), *new()], "Yes", 1),
        ([settings("enqueue, allocate, gangpreempt"), *old(), *new()], "Not known", 1),
        ([settings(second="{name: pdb}"), *old(), *new()], "Perhaps", 1),
        ([settings("enqueue, preempt"), *old(), *new()], "No: PodGroup ml/new would not start", 1),
        ([settings("enqueue, preempt, allocate"), *new()], "No: Volcano would evict nothing", 1),
    ],
)
def test_verdict_and_exit_code(
    objects: list[Object], opening: str, exit_code: int, tmp_path: Path
) -> None:
    answer = ask_about(tmp_path, cluster(*objects), "preempt", "pg/new", "--exit-code")

    assert (flat(answer.out)[: len(opening)], answer.code) == (opening, exit_code)


@pytest.mark.parametrize("target", [["vcjob/train"], ["job/ml/train"], ["ml/train-worker-0"], []])
def test_a_job_and_its_pods_get_the_same_answer(target: list[str]) -> None:
    report = json.loads(ask("preempt", *target, "-f", "example:gang", "-o", "json").out)

    assert report["message"].startswith("No: Volcano would evict nothing for Volcano Job ml/train")


@pytest.mark.parametrize(
    ("plugin", "name"),
    [
        ("{name: drf, enableHierarchy: true}", "enableHierarchy of drf"),
        ("{name: capacity, arguments: {ancestorReclaimLevel: 1}}", "ancestorReclaimLevel"),
        ("{name: task-topology}", "task-topology"),
    ],
)
@pytest.mark.parametrize(
    ("running", "opening"),
    [
        (old(), "Perhaps:"),
        (annotated(old(), **{"volcano.sh/preemptable": "false"}), "Probably not:"),
    ],
)
def test_a_setting_that_is_not_replayed_puts_the_answer_in_doubt(
    plugin: str, name: str, running: list[Object], opening: str, tmp_path: Path
) -> None:
    report = report_on(tmp_path, [settings(second=plugin), *running, *new()], "--no-fixes")

    assert report["message"].startswith(opening)
    assert any(name in row["text"] for row in report["rows"] if row["label"] == "Unsure")


@pytest.mark.parametrize(
    ("config_map", "words"),
    [
        (settings("allocate, gangPreempt"), "no action 'gangPreempt' (did you mean gangpreempt?)"),
        (settings() | {"data": {}}, "has no valid configuration"),
    ],
)
@pytest.mark.parametrize("command", ["preempt", "why"])
def test_an_invalid_config_map_is_named(
    config_map: Object, words: str, command: str, tmp_path: Path
) -> None:
    objects = cluster(config_map, *old(), *new())

    screen = flat(ask_about(tmp_path, objects, command, "pg/new", "--no-fixes").out)

    assert "ConfigMap volcano-scheduler-configmap" in screen
    assert words in screen


@pytest.mark.parametrize(
    "queues",
    [[queue("top"), queue("q", parent="top")], [queue("root", capability={"cpu": "4"})]],
)
@pytest.mark.parametrize("pod_count", [0, 1])
def test_admission_to_a_tree_of_queues_is_not_checked(
    queues: list[Object], pod_count: int, tmp_path: Path
) -> None:
    tree = settings(second="{name: capacity, enableHierarchy: true}")
    waiting = with_spec(new(), minResources={"cpu": "1"})[: 1 + pod_count]
    objects = [tree, *queues, *old(), *waiting]

    report = report_on(tmp_path, objects)
    why = flat(ask_about(tmp_path, cluster(*objects), "why", "pg/new").out)

    assert (report["gang"]["result"], report["evicted"]) == ("not-checked", [])
    assert "waits: whether it is enqueued is not checked" in why


def test_without_a_target_a_gang_that_has_no_pods_yet_is_answered(tmp_path: Path) -> None:
    urgent = with_spec(new(), minResources={"cpu": "2"})[0]
    other = with_spec(gang("later", "1"), minResources={"cpu": "2"})[0]

    screen = flat(ask_about(tmp_path, cluster(*old(), other, urgent), "preempt").out)

    assert screen.startswith("No: Volcano would evict nothing for PodGroup ml/new")
    assert "PodGroup ml/later waits too" in screen


def test_a_gang_that_is_not_enqueued_is_told_so_once_and_in_cores(tmp_path: Path) -> None:
    objects = cluster(*old(), *with_spec(new(), minResources={"cpu": "2"}))

    answer = ask_about(tmp_path, objects, "preempt", "pg/new", "--no-fixes", "-v")

    assert flat(answer.out).count("not enqueued") == 1
    assert "2 cpu for the gang" in answer.out
    assert "replayed: Volcano" in answer.err


def test_a_pod_beyond_the_minimum_does_not_wait_for_its_gang(tmp_path: Path) -> None:
    objects = [settings(second="{name: predicates}"), *old(), *new(least=0)]

    report = report_on(tmp_path, objects, "--no-fixes")

    assert report["outlook"] == ["It waits until a node has room for the pod."]
