"""The one order of fixes and the cut of a card: as functions, and in whole answers."""

import json
import re

import pytest

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edit
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.order import sort_key
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.problem import Problem
from kschedx.advice.remedy_kinds import RemedyKind as Kind
from kschedx.advice.trials.places import would_be_shown
from kschedx.base.record import replace
from tests import builders
from tests.advice.amount_cases import kinds_of_edit
from tests.advice.found import fixes_for
from tests.advice.order_cases import (
    DOWN,
    EKS,
    EVICTS,
    UNTESTED,
    ZONE,
    after_deadlock,
    dip_of_two_pods,
    in_part,
    option,
)
from tests.questions import QUESTIONS, answer_to, ask
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set
from tests.screens import Screen


def of_nodes(count):
    return Fix((AddNode("n1", 1000, 1000, count=count),))


EARLY, LATE = Kind.UNCORDON, Kind.NEW_POOL
BEFORE = {
    "goal before harm": (
        option(LATE, **DOWN).with_price(victims=("default/a",)),
        option(EARLY, **UNTESTED),
    ),
    "a repair reaches the goal": (option(EARLY, **UNTESTED, repairs_cause=True), option(LATE)),
    "more pods before harm": (
        option(LATE, **in_part(2)).with_price(dips=(dip_of_two_pods(0),)),
        option(EARLY, **in_part(1)),
    ),
    "short for good is worse than down": (option(LATE, **DOWN), option(EARLY, **EVICTS)),
    "harm before kind": (option(LATE), option(EARLY, **DOWN)),
    "a dip is no harm": (option(EARLY).with_price(dips=(dip_of_two_pods(1),)), option(LATE)),
    "waiting that helps in part": (
        option(LATE, **EVICTS),
        option(Kind.WAIT, repairs_cause=True, **in_part(1)),
    ),
    "waiting has no losses": (
        option(Kind.WAIT, **DOWN).with_price(victims=("default/a",)),
        option(EARLY),
    ),
    "kind before size": (option(EARLY, steps=2), option(LATE)),
    "fewer edits": (option(EARLY), option(EARLY, steps=2)),
    "smaller amount": (of_nodes(1), of_nodes(2)),
}


@pytest.mark.parametrize(("first", "second"), BEFORE.values(), ids=BEFORE)
def test_key(first, second):
    assert sort_key(first, Problem()) < sort_key(second, Problem())


QUOTA, UNCORDON, POOL = map(option, (Kind.RAISE_LIMIT, Kind.UNCORDON, Kind.GROW_POOL))
RELAX, PRIORITY, ROLLBACK = map(option, (Kind.RELAX_RULE, Kind.PRIORITY, Kind.ROLLBACK))
SECOND = option(Kind.NEW_POOL, relation=Relation.FOLLOW_UP)
LOSES, PARTIAL = option(Kind.LOSE_DATA), option(Kind.STRATEGY, **in_part(1))
GONE = replace(LOSES, repairs_cause=True)
CUTS = {
    "three": ([ROLLBACK, PRIORITY, RELAX, POOL], [POOL, RELAX, PRIORITY], {"no-place": ROLLBACK}),
    "two of a side": ([POOL, UNCORDON, QUOTA, RELAX], [QUOTA, UNCORDON, RELAX], {"no-place": POOL}),
    "a place stays empty": ([POOL, UNCORDON, QUOTA], [QUOTA, UNCORDON], {"no-place": POOL}),
    "second cause": (
        [PRIORITY, QUOTA, SECOND, RELAX],
        [QUOTA, SECOND, RELAX],
        {"no-place": PRIORITY},
    ),
    "last resort": ([LOSES, POOL], [POOL], {"last-resort": LOSES}),
    "last resort alone": ([LOSES], [LOSES], {}),
    "the volume is gone": ([GONE, POOL], [POOL, GONE], {}),
    "partial beside complete": ([PARTIAL, POOL], [POOL], {"whole": PARTIAL}),
    "partial alone": ([PARTIAL], [PARTIAL], {}),
    "the same twice": ([POOL, replace(POOL)], [POOL], {}),
}


@pytest.mark.parametrize(("fixes", "shown", "details"), CUTS.values(), ids=CUTS)
def test_cut(fixes, shown, details):
    losers = [(fix.edits, rule) for rule, fix in details.items()]

    found = [(fix.edits, fix.rule) for fix in advise(KnownFixes(fixes)).items]

    assert found == [*((fix.edits, "") for fix in shown), *losers]


@pytest.mark.parametrize(
    ("kind", "known", "expected"),
    [
        (Kind.LOSE_DATA, [], True),
        (Kind.NEW_POOL, [RELAX, RELAX, replace(RELAX, remedy_kind_override=Kind.PRIORITY)], True),
        (Kind.GROW_POOL, [QUOTA, UNCORDON], False),
        (Kind.RELAX_RULE, [QUOTA, UNCORDON, POOL], True),
        (Kind.PRIORITY, [QUOTA, UNCORDON, RELAX], False),
        (Kind.STRATEGY, [QUOTA, UNCORDON, RELAX], True),
        (Kind.GROW_POOL, [QUOTA, replace(UNCORDON, **DOWN)], True),
        (Kind.GROW_POOL, [QUOTA, replace(UNCORDON, **UNTESTED)], True),
    ],
)
def test_trial_is_needed_unless_better_fixes_fill_its_side_or_the_card(kind, known, expected):
    assert would_be_shown(kind, known) is expected


PORT = {"containers": [{"name": "main", "ports": [{"containerPort": 80, "hostPort": 80}]}]}


@pytest.mark.parametrize(
    ("spec", "code", "down"),
    [
        (PORT, "drop-host-port", 1),
        (PORT, "change-host-port", 0),
        ({"nodeSelector": {"kubernetes.io/arch": "arm64"}}, "drop-node-selector", 1),
        ({"nodeSelector": {"disk": "ssd"}}, "drop-node-selector", 0),
    ],
)
def test_dropped_host_port_or_platform_selector_counts_as_down(spec, code, down):
    host = builders.node("a", labels={"kubernetes.io/arch": "amd64"})
    pods = builders.pod("other", node="a", spec=PORT), builders.pod("wanted", spec=spec)

    assert [f.count_losses() for f in fixes_for(host, *pods).items if f.codes == (code,)] == [
        (0, down)
    ]


def test_every_edit_has_a_kind():
    with_code = kinds_of_edit()

    without_kind = [
        c for c in with_code if c.remedy is Edit.remedy and not hasattr(c, "usual_kind")
    ]

    assert "uncordon" in {c.code for c in with_code}
    assert without_kind == []


@pytest.fixture
def why(tmp_path):
    def why(items, *options):
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return ask("why", "sts/db", "-f", str(path), "--complete", *options).out

    return why


def codes(fixes):
    return [fix["steps"][0]["code"] for fix in fixes["items"]]


def test_after_a_deadlock_the_taker_is_named_and_the_priority_is_first(why):
    (found,) = json.loads(why(after_deadlock(), "-o", "json"))["explanations"]
    screen = Screen.of(why(after_deadlock(), "--details"))

    assert "place-taken" in [lead["code"] for lead in found["diagnosis"]["leads"]]
    assert screen.lacks(["Job etl"], {"Changed": ["Job etl", "10m", "n1"]}) == []
    assert codes(found["fixes"]) == ["raise-priority", "hold-pods", "add-node", "lower-request"]
    assert screen.fixes[1].commands == [
        """kubectl patch job/etl -n default -p '{"spec":{"suspend":true}}'"""
    ]
    assert "Job etl" in screen.fixes[1].rows["Harm"]
    assert [each["returning"] for each in found["fixes"]["items"][1]["outcome"]["evictions"]] == [0]


@pytest.mark.parametrize(
    "times",
    [
        {"job_started": "07:50:01"},  # it ran beside the old pod
        {"job_created": "08:30:00", "job_started": "08:30:00"},  # it came much later
    ],
)
def test_pod_that_did_not_wait_for_the_place_is_not_said_to_have_taken_it(why, times):
    (found,) = json.loads(why(after_deadlock(**times), "-o", "json"))["explanations"]

    assert "place-taken" not in [lead["code"] for lead in found["diagnosis"]["leads"]]


def test_warning_names_the_last_running_replica(why):
    assert " db-1:" in Screen.of(why(after_deadlock(("n2",)))).do_not


def test_warning_on_the_claim_is_a_detail_if_a_fix_works(why):
    assert Screen.of(why(after_deadlock())).do_not == ""
    assert " data-db-0:" in Screen.of(why(after_deadlock(), "--details")).do_not


def test_too_large_request_goes_back_to_the_proven_one(tmp_path):
    item, running, waiting = stateful_set("db", "7", "n1", "")
    running["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    items = [node("n1"), node("n2"), pod("other", "1", on="n2"), item, running, waiting]
    (file := tmp_path / "cluster.json").write_text(json.dumps(items))

    screen = Screen.of(ask("why", "sts/db", "-f", str(file), "--complete").out)

    assert "--requests=cpu=1" in screen.fixes[0].commands[0].split()


def test_uncordon_names_the_victim_of_another_pod_that_waits(tmp_path):
    cordoned = node("n1")
    cordoned["spec"] = {"unschedulable": True}
    others = pod("victim", "2", on="n1"), pod("eager", "2", priority=10)
    items = [cordoned, *others, *stateful_set("db", "1", "", priority=100)]
    (file := tmp_path / "cluster.json").write_text(json.dumps(items))

    report = json.loads(ask("why", "sts/db", "-f", str(file), "--complete", "-o", "json").out)

    fixes = report["explanations"][0]["fixes"]["items"]
    (uncordon,) = (fix for fix in fixes if fix["steps"][0]["code"] == "uncordon")
    assert [each["pods"] for each in uncordon["outcome"]["evictions"]] == [["default/victim"]]


def fragmented(labels, zones=("z1", "z1"), **spec):
    """Two nodes that are half full, and a pod that needs a whole one."""
    nodes = [node(f"n{n}", labels={**labels, ZONE: zone}) for n, zone in enumerate(zones, 1)]
    return [*nodes, *deployment("web", "2", "n1", "n2"), *deployment("big", "3", "", **spec)]


def answer(tmp_path, items, *question):
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(items))
    return ask(*question, "-f", str(path), "--complete").out


@pytest.mark.parametrize(
    ("items", "verbs"),
    [
        pytest.param(fragmented(EKS), ["add", "move"], id="command"),
        pytest.param(fragmented({}), ["move", "add"], id="no-command"),
        pytest.param(
            fragmented(EKS, ("z1", "z2"), nodeSelector={ZONE: "z1"}), ["add", "move"], id="any-zone"
        ),
    ],
)
def test_move_comes_after_a_node_that_a_command_adds(tmp_path, items, verbs):
    screen = answer(tmp_path, items, "why", "deploy/big", "--details")

    assert re.findall(r"\d\. (?:or )?(add|move) ", screen.lower()) == verbs


@pytest.mark.parametrize(("labels", "verb"), [(EKS, "add"), ({}, "move")])
def test_overview_has_the_same_order_of_moves_and_nodes(tmp_path, labels, verb):
    items = [
        *fragmented(labels, preemptionPolicy="Never"),
        pod("lost", "1", nodeSelector={"pool": "none"}),
    ]

    assert re.search(f"Fix +{verb} ", answer(tmp_path, items, "why"))


@pytest.mark.parametrize(
    ("question", "verbs"),
    [
        ("simulate-upgrade deploy/big", ["let", "add", "move"]),
        ("simulate-drain n3", ["add", "move"]),
    ],
)
def test_node_comes_after_the_strategy_and_before_a_move(tmp_path, question, verbs):
    nodes = [node(f"n{n}", labels=EKS) for n in (1, 2, 3)]
    items = [*nodes, *deployment("web", "2", "n1", "n2"), *deployment("big", "3", "n3")]

    screen = answer(tmp_path, items, *question.split(), "--details")

    assert re.findall(r"\d\. (?:or )?(add|let|move) ", screen.lower()) == verbs
    assert screen.count("web drops from 2 to 1") == 1


FULL = {
    "devices-in-use",
    "drain-held-up",
    "leaving-nodes",
    "no-pod-slot",
    "nodes-full",
    "nomination-outdated",
    "preemption-refused",
    "resource-used-up",
    "room-reserved",
    "termination-stuck",
}
"""The diagnoses which say that the nodes that stay in the cluster have no room left."""
TIED_TO_A_ZONE = {"volume-in-zone", "volume-unreachable"}
"""The diagnoses of a pod whose data is in a zone without room. No change of the pod moves it."""
KEPT_APART = {"kept-apart", "more-replicas-than-domains"}
"""The diagnoses of a pod whose anti-affinity leaves it no node. A new one keeps the rule."""
ONE_FOR_EACH_NODE = {"pod-to-be-apart-from", "host-port-taken", "insufficient-resource"}
"""The causes for which a rollout needs a further node, unless its workload may be down."""
HARDWARE = ("kubernetes.io/arch=", "kubernetes.io/os=", "accelerator=", "pool=")
"""The labels of machines that a pod cannot do without."""
NEEDS_LARGER_MACHINE = {"reports/new-pool-with-its-size"}
"""The cases whose pod is too large on purpose. For any other such pod, buying is not first."""


@pytest.mark.law
@pytest.mark.parametrize("name", [name for name in QUESTIONS if QUESTIONS[name][0] == "why"])
def test_new_node_is_first_only_if_no_suitable_node_has_room(name: str) -> None:
    report = json.loads(answer_to(name, "-o", "json").out or "{}")

    diagnoses = [
        each["diagnosis"]
        for each in report.get("explanations", ())
        for fix in (each.get("fixes") or {}).get("items", ())[:1]
        if any(step["code"] == "add-node" for step in fix["steps"])
    ]

    assert [
        each["code"]
        for each in diagnoses
        if each["code"] not in FULL | TIED_TO_A_ZONE | KEPT_APART
        and not (each["code"] == "pod-too-large" and name in NEEDS_LARGER_MACHINE)
        and not (each["code"] == "spread-blocked" and each["reason"].endswith("too full"))
        and not (each["code"] == "rollout-stuck" and each["facts"]["cause"] in ONE_FOR_EACH_NODE)
        and not (each["code"] == "no-matching-node" and any(k in each["reason"] for k in HARDWARE))
    ] == []


def test_new_node_comes_before_a_weaker_anti_affinity() -> None:
    report = json.loads(answer_to("reports/six-members-for-four-nodes", "-o", "json").out)

    first, second = (e for e in report["explanations"][0]["fixes"]["items"] if not e["isDetail"])
    assert second["message"].startswith("Make the anti-affinity preferred")
    assert [step["code"] for step in first["steps"]] == ["add-node"]
