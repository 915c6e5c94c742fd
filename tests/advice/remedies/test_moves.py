"""The search for pods to move: what it finds, what it spares, and what its commands do."""

import json
import re
import subprocess

import pytest

from benchmarks.clusters import every_node
from kschedx.advice.remedies.moves import search as moves
from tests.case_files import OPTIMA
from tests.form import form_faults
from tests.harms import fixes_of
from tests.judges.plans.answers import planned_moves, planned_nodes
from tests.lines import fix_result
from tests.questions import ask
from tests.replay.simulate.clusters import budget, daemon_set, deployment, node, pod, stateful_set
from tests.screens import Screen, flat

HOST = "kubernetes.io/hostname"


@pytest.fixture
def run(tmp_path):
    """`run(objects, *words)` returns what the command prints about these objects."""

    def screen(items, *words):
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return ask(*words, "-f", str(file), "--complete").out

    return screen


def first_moves(run, items):
    fixes = json.loads(run(items, "why", "waits", "-o", "json"))["explanations"][0]["fixes"]
    steps = (step for fix in fixes["items"] for step in fix["steps"])
    return [step["message"] for step in steps if step["code"] == "move-pods"], fixes["moves"]


def fixes_in(run, items, *words):
    """Return the fixes of a question, as JSON has them."""
    return fixes_of(json.loads(run(items, *words, "-o", "json")))


def codes(fix):
    return [step["code"] for step in fix["steps"]]


def fix_with(code, fixes):
    (fix,) = (fix for fix in fixes if code in codes(fix))
    return fix


def nodes_and_moves(run, items):
    fixes = Screen.of(run(items, "why", "waits", "--details")).fixes
    return [fix for fix in fixes if re.match("(or )?(add|move) ", fix.action.lower())]


def script_of_move(run, items):
    """Return what --fix prints for the fix that moves pods."""
    fixes = fixes_in(run, items, "why", "waits")
    return run(items, "why", "waits", "--fix", str(fixes.index(fix_with("move-pods", fixes)) + 1))


NODES = [node("a"), node("b")]
FRAGMENTED = [*NODES, *deployment("web", "2", "a", "b"), pod("waits", "3")]


def test_harmless_move_comes_before_a_new_node(run):
    screen = run(FRAGMENTED, "why", "waits")

    assert form_faults(screen) == []
    fixes = fixes_in(run, FRAGMENTED, "why", "waits")
    move, add = fixes[0], fix_with("add-node", fixes)
    assert (codes(move), move["nodes"], codes(add)) == (["move-pods"], ["a"], ["add-node"])
    assert re.search("Deployment web .*2 to 1", Screen.of(screen).fixes[0].rows["Harm"])


def commands_in(script):
    return [line for line in script.splitlines() if not line.startswith("#")]


def test_commands_evict_one_pod_and_always_uncordon(run):
    label, drain, wait, last = commands_in(script_of_move(run, FRAGMENTED))

    assert re.fullmatch("kubectl label .* &&", label)
    assert re.fullmatch("kubectl drain a --pod-selector=kschedx.io/move=.* &&", drain)
    assert not wait.endswith("&&")
    assert "; kubectl uncordon a" in last


def test_move_with_downtime_comes_after_a_new_node_and_says_so(run):
    items = [*NODES, *deployment("x", "2", "a"), *deployment("y", "2", "b"), pod("waits", "3")]

    add, move = nodes_and_moves(run, items)

    assert "add a node" in add.action.lower()
    assert re.match("Or move .* Deployment x", move.action)
    assert "x is down" in move.rows["Harm"]


def test_pod_moves_to_a_node_that_another_move_frees_first(run):
    sizes = {"a": "4", "b": "3", "c": "2"}
    items = [
        *(node(name, cpu) for name, cpu in sizes.items()),
        *deployment("large", "3", "a"),
        *deployment("small", "1", "b"),
        pod("waits", "4"),
    ]

    assert first_moves(run, items)[0] == [
        "move default/small-old-0 from b to c",
        "move default/large-old-0 from a to b",
    ]


def test_neighbour_that_repels_the_pod_moves(run):
    term = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "web"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    items = [*NODES, *deployment("web", "1", "a", "b"), pod("waits", "1", affinity=apart)]

    assert first_moves(run, items)[0] == ["move default/web-old-0 from a to b"]


def test_budget_that_allows_nothing_keeps_its_pods(run):
    guard = budget("web", "web", minAvailable=2) | {"status": {"disruptionsAllowed": 0}}

    assert first_moves(run, [*FRAGMENTED, guard]) == ([], "none")
    assert "none makes room" in flat(run([*FRAGMENTED, guard], "why", "waits", "--details"))


def test_search_says_when_the_work_limit_has_stopped_it(run, monkeypatch):
    monkeypatch.setattr("kschedx.base.work.MAX_WORK", 0)
    monkeypatch.setattr("kschedx.base.work.MAX_WORK_PER_POD", 0)

    assert first_moves(run, FRAGMENTED) == ([], "limit")


SLOTS = {"status": {"allocatable": {"cpu": "4", "memory": "16Gi", "pods": "1"}}}


@pytest.mark.parametrize(
    "items",
    [
        [*NODES, *deployment("web", "1", *"aaabb"), pod("waits", "4")],
        [*NODES, *deployment("web", "3", "a", "b"), pod("waits", "2")],
        [*(each | SLOTS for each in NODES), *deployment("web", "1", "a", "b"), pod("waits", "1")],
    ],
    ids=["too little cpu in all", "no room for a first move", "no pod slot"],
)
def test_search_that_a_sum_rules_out_is_not_begun(run, monkeypatch, items):
    monkeypatch.delattr(moves.MoveSearch, "_place_all")

    assert first_moves(run, items) == ([], "none")


def test_no_pod_is_tried_if_five_moves_cannot_free_enough_for_all(run, monkeypatch):
    names = [f"n{number}" for number in range(12)]
    items = [*map(node, names), *deployment("web", "2", *names), *deployment("big", "3", *[""] * 6)]
    monkeypatch.delattr(moves.MoveSearch, "_make_room")

    (explanation,) = json.loads(run(items, "why", "deploy/big", "-o", "json"))["explanations"]

    assert explanation["fixes"]["moves"] == "none"


def test_pods_of_a_daemon_set_get_one_move_on_each_of_their_nodes(run):
    items = list(every_node.cluster(nodes=40, full=True))

    report = json.loads(run(items, "why", "agent-0", "--without", "pod/prod/urgent", "-o", "json"))

    assert codes(fix_with("move-pods", fixes_of(report))) == ["move-pods"] * 4
    assert not report["cutShort"]


def test_other_waiting_pod_is_named_if_there_is_no_room_for_both(run):
    items = [*FRAGMENTED, pod("rival", "3")]

    add, move = nodes_and_moves(run, items)

    assert "add 2 nodes" in add.action.lower()
    assert "rival" in move.rows["Unsure"]


def test_other_waiting_pod_is_included_if_there_is_room_for_both(run):
    names = "abcd"
    items = [
        *map(node, names),
        *deployment("web", "2", *names),
        pod("waits", "3"),
        pod("rival", "3"),
    ]

    fix = fix_with("move-pods", fixes_in(run, items, "why", "waits"))

    assert (codes(fix), fix["complete"]) == (["move-pods"] * 2, True)
    assert fix["outcome"]["othersPlaced"] == ["default/rival"]
    assert "rival" in fix_result(fix)


PINNED = {"nodeSelector": {HOST: "a"}, "volumes": [{"name": "data", "hostPath": {"path": "/d"}}]}


def test_pinned_pod_gets_a_move_and_the_fix_that_unpins_it_says_what_stays_behind(run):
    items = [*NODES, *stateful_set("db", "3", "a"), pod("waits", "2", **PINNED)]

    *others, unpin = Screen.of(run(items, "why", "waits", "--details")).fixes

    assert any(re.match("(Or m|M)ove db-0 off a", each.action) for each in others)
    assert "hostPath volume data" in unpin.rows["Harm"]


def test_command_that_needs_a_new_node_first_does_not_run_when_pasted(run):
    items = [node("a"), *deployment("web", "3", "a"), pod("waits", "2", **PINNED)]

    script = script_of_move(run, items)

    assert "Add a node" in script
    assert "kubectl drain" in script
    assert commands_in(script) == []


@pytest.mark.parametrize(("replicas", "is_offered"), [(1, True), (2, False)])
def test_no_move_to_a_new_node_that_the_next_pod_of_a_stateful_set_fills(run, replicas, is_offered):
    db = stateful_set("db", "1500m", "")
    db[0]["spec"]["replicas"] = replicas
    items = [node("a"), *deployment("web", "2500m", "a"), pod("agent", "500m", on="a"), *db]

    fixes = fixes_in(run, [*items, pod("waits", "2", **PINNED)], "why", "waits")

    plans = [(codes(fix), fix["nodeCount"]) for fix in fixes]
    assert ((["add-node", "move-pods"], 1) in plans) == is_offered


ROOMY = [*map(node, "abc"), *deployment("web", "2", "b", "c")]


def test_rollout_gets_a_move_before_it_begins(run):
    items = [*ROOMY, *deployment("api", "3", "a")]

    fixes = [*map(codes, fixes_in(run, items, "simulate-upgrade", "deploy/api", "--no-new-pods"))]

    assert fixes.index(["move-pods"]) < fixes.index(["add-node"])


def test_drain_gets_a_move_between_the_other_nodes(run):
    items = [*ROOMY, *deployment("api", "3", "a")]

    assert "1. Move a pod of Deployment default/web" in flat(run(items, "simulate-drain", "a"))


def test_check_gets_a_move_for_a_new_pod(run, tmp_path):
    manifest = tmp_path / "new.json"
    item = deployment("api", "3", "")[0]
    manifest.write_text(json.dumps(item | {"metadata": {"name": "api", "namespace": "default"}}))

    assert "1. Move a pod of Deployment web off" in flat(
        run(FRAGMENTED[:-1], "check", str(manifest))
    )


def test_overview_has_the_move_too(run):
    web = deployment("web", "2", "a", "b")
    items = [*NODES, *web, pod("waits", "3", preemptionPolicy="Never"), pod("huge", "9")]

    for options in ((), ("--no-fixes",)):
        assert re.search(r"Fix +move \w+ pod of Deployment \S*web", run(items, "why", *options))


@pytest.mark.law
@pytest.mark.parametrize("seed", OPTIMA)
def test_plans_are_as_small_as_those_of_an_exact_solver(seed):
    assert planned_moves(seed) == OPTIMA[seed].moves


@pytest.mark.law
@pytest.mark.parametrize("seed", OPTIMA)
def test_added_nodes_are_at_most_one_more_than_those_of_an_exact_solver(seed, request):
    if seed == "dev/14":
        why = "the nodes are too few if they join one by one and other pods come first"
        request.applymarker(pytest.mark.xfail(reason=why, raises=AssertionError, strict=True))

    if seed == "dev/12":  # its workload comes before the others, which get no nodes
        assert planned_nodes(seed) is None
    else:
        assert 0 <= planned_nodes(seed) - OPTIMA[seed].nodes <= 1


def test_replica_of_a_higher_priority_moves_but_its_only_pod_does_not(run):
    replicas = [*NODES, *deployment("web", "2", "a", "b", priority=9), pod("waits", "3")]
    singles = [each for name in "ab" for each in deployment(name, "2", name, priority=9)]

    assert first_moves(run, replicas)[0] == ["move default/web-old-0 from a to b"]
    assert first_moves(run, [*NODES, *singles, pod("waits", "3")]) == ([], "none")


def test_preempt_offers_a_move_after_a_class_above_all_others(run):
    report = json.loads(run(FRAGMENTED, "preempt", "waits", "-o", "json"))

    assert report["higherPriority"]["priorityClass"] == ""
    assert [*map(codes, fixes_of(report))][:2] == [["raise-priority"], ["move-pods"]]
    assert "a new PriorityClass" in flat(run(FRAGMENTED, "preempt", "waits"))


def test_uncordon_names_the_pod_that_may_take_the_node_first(run):
    closed = node("a") | {"spec": {"unschedulable": True}}

    fixes = Screen.of(run([closed, pod("waits", "3"), pod("rival", "3")], "why", "waits")).fixes

    (alone,) = (fix for fix in fixes if fix.action.startswith("Or uncordon a"))
    assert "rival" in alone.rows["Unsure"]
    assert alone.commands == ["kubectl uncordon a"]


def test_new_node_of_a_drain_gets_the_pod_of_a_daemon_set_only_once(run):
    items = [node("a"), *daemon_set("agent", "1", "a"), *deployment("api", "3", "a")]

    fix = fixes_in(run, items, "simulate-drain", "a", "--ignore-daemonsets")[0]

    assert ([each["count"] for each in fix["addedNodes"]], fix["complete"]) == ([1], True)


def changed(items, **parts):
    """Return a workload and its pods, with these values merged into its spec or status."""
    first, *others = items
    return [first | {key: first.get(key, {}) | part for key, part in parts.items()}, *others]


def job_with(**spec):
    item = {"apiVersion": "batch/v1", "kind": "Job", "spec": spec}
    metadata = {"name": "etl", "namespace": "default", "uid": "etl"}
    return [item | {"metadata": metadata}, pod("etl-0", "2", on="a", owner=("Job", "etl"))]


QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "small", "namespace": "default"},
    "spec": {"hard": {"pods": "1"}},
}


@pytest.mark.parametrize(
    ("holder", "moves"),
    [
        (stateful_set("kv", "2", "a"), True),
        (changed(stateful_set("kv", "2", "a"), status={"updateRevision": "kv-new"}), False),
        (stateful_set("kv", "2", "", "a", nodeSelector={"kubernetes.io/os": "linux"}), False),
        # The dump has StatefulSets, but not the pod's own.
        ([*stateful_set("other", "1"), stateful_set("kv", "2", "a")[-1]], False),
        (job_with(), True),
        (job_with(backoffLimit=0), False),
        ([*deployment("web", "2", "a"), QUOTA], False),
    ],
)
def test_pod_moves_only_if_it_comes_back_as_it_is(run, holder, moves):
    items = [node("a"), node("b", "2"), *holder, pod("waits", "3")]

    assert bool(first_moves(run, items)[0]) == moves


def test_node_that_was_cordoned_before_stays_cordoned(run):
    closed = node("a") | {"spec": {"unschedulable": True}}
    tolerant = pod("waits", "3", tolerations=[{"operator": "Exists"}])

    script = run([closed, node("b"), *FRAGMENTED[2:-1], tolerant], "why", "waits", "--fix", "1")

    assert "kubectl drain a " in script
    assert "kubectl uncordon" not in script


def test_second_move_waits_for_the_first_replica_and_only_follows_a_success(run):
    items = [node("a"), node("b", "2"), node("c", "2"), *deployment("web", "2", "a", "a")]

    lines = commands_in(run([*items, pod("waits", "4")], "why", "waits", "--fix", "1"))

    assert lines[2].endswith("--for=condition=Ready --timeout=10m &&")
    assert all(line.endswith(" &&") for line in lines[:-2])
    assert "; kubectl uncordon a" in lines[-1]


TWO_MOVES = [
    *(node("a"), node("b", "2"), node("c", "2"), node("d", "1")),
    *deployment("web", "2", "a", "a"),
    pod("waits", "4"),
]


def test_move_does_not_wait_for_replicas_that_have_failed_or_are_not_ready(run):
    crashing = pod("web-crashing", "1", on="d", labels={"app": "web"})
    crashing["status"]["conditions"] = [{"type": "Ready", "status": "False"}]

    script = run([*TWO_MOVES, crashing], "why", "waits", "--fix", "1")

    first, second = (line for line in commands_in(script) if "kubectl wait" in line)
    running = "--field-selector=status.phase!=Failed,status.phase!=Succeeded"
    assert f"'{running},metadata.name!=web-crashing' --for=condition=Ready" in first
    assert f"'{running}' '--for=jsonpath" in second


@pytest.mark.parametrize(
    ("failing", "drains", "code"), [("wait", 1, 1), ("uncordon", 2, 1), ("none", 2, 0)]
)
def test_plan_always_uncordons_and_its_exit_code_tells_of_a_failure(run, failing, drains, code):
    stand_ins = f'sleep() {{ :; }}; kubectl() {{ echo "$1"; [ "$1" != {failing} ]; }}\n'
    script = stand_ins + run(TWO_MOVES, "why", "waits", "--fix", "1")

    result = subprocess.run(["/bin/sh", "-c", script], capture_output=True, text=True, check=False)

    verbs = result.stdout.split()
    assert (verbs.count("drain"), verbs[-1], result.returncode) == (drains, "uncordon", code)


@pytest.mark.parametrize(
    ("key", "value", "stays"),
    [
        ("karpenter.sh/do-not-disrupt", "true", True),
        ("karpenter.sh/do-not-disrupt", "1h30m", True),
        ("karpenter.sh/do-not-disrupt", "30m", False),
        ("karpenter.sh/do-not-disrupt", "false", False),
        ("cluster-autoscaler.kubernetes.io/safe-to-evict", "false", True),
        ("cluster-autoscaler.kubernetes.io/safe-to-evict", "true", False),
    ],
)
def test_pod_stays_while_it_asks_autoscalers_not_to_evict_it(run, key, value, stays):
    web, waits = deployment("web", "2", "a", "b"), pod("waits", "3")
    for replica in web[2:]:
        replica["metadata"]["annotations"] = {key: value}
    waits["metadata"]["creationTimestamp"] = "2026-03-01T09:00:05Z"  # an hour after their start

    assert bool(first_moves(run, [*NODES, *web, waits])[0]) != stays


def test_nodes_for_two_pods_are_freed_together(run):
    fixed = [pod(f"fixed-{name}", "1", on=name) for name in "cd"]
    web = [*deployment("x", "1", "a", "c"), *deployment("y", "1", "b", "d")]
    items = [*map(node, "abcd"), *fixed, *web, *deployment("big", "4", "", "")]

    fix = fix_with("move-pods", fixes_in(run, items, "why", "deploy/big"))

    assert (codes(fix), fix["complete"]) == (["move-pods"] * 2, True)
    assert sorted(re.search(r"from (\w)", step["message"])[1] for step in fix["steps"]) == [
        "a",
        "b",
    ]


def test_higher_class_does_not_count_pods_of_the_same_workload_as_victims(run):
    classes = [
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": value}
        | {"metadata": {"name": name}}
        for name, value in (("medium", 5), ("high", 10))
    ]
    workloads = [*deployment("big", "4", "a", ""), *deployment("web", "4", "b", priority=5)]

    report = json.loads(run([*NODES, *classes, *workloads], "preempt", "deploy/big", "-o", "json"))

    assert report["higherPriority"]["priority"] == 10  # medium would outrank only its own pod
