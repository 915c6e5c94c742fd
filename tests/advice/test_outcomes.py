"""What a fix, or waiting, achieves for the whole workload."""

import json

import pytest

from kschedx.replay.simulate import chance
from tests.harms import unsaid_harm
from tests.lines import fix_sentences
from tests.questions import ask
from tests.replay.simulate.clusters import budget, daemon_set, deployment, node, pod, stateful_set
from tests.screens import Screen

HOST = "kubernetes.io/hostname"


@pytest.fixture
def why(tmp_path):
    """`why(objects, target)` returns the screen, and the explanation from JSON."""

    def answer(items, target):
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        question = "why", target, "-f", str(file), "--complete"
        report = json.loads(ask(*question, "-o", "json").out)
        screen = ask(*question).out
        assert unsaid_harm(report, screen) == []
        return Screen.of(screen), report["explanations"][0]

    return answer


def cordoned(name):
    return node(name) | {"spec": {"unschedulable": True}}


def apart(name, key=HOST):
    term = {"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": key}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def preempting(waiting):
    """Three nodes with two pods of scorer each, and pods of a higher priority that wait."""
    victims = deployment("scorer", "2", *"aabbcc")
    return [*map(node, "abc"), *victims, *deployment("run", "3", *[""] * waiting, priority=9)]


def test_waiting_names_the_victims_of_all_pods(why):
    screen, found = why(preempting(4), "deploy/run")

    assert "only 3 of the 4" in screen.outlook
    assert "all 6 pods of Deployment scorer" in screen.rows["Preemption"]
    (lost,) = found["waitingOutcome"]["evictions"]
    assert (len(lost["pods"]), lost["of"], lost["returning"]) == (6, 6, 0)


def test_waiting_is_no_fix_if_it_helps_a_part_and_another_helps_all(why):
    screen, found = why(preempting(4), "deploy/run")

    assert not any("wait" in fix.action.lower() for fix in screen.fixes)
    assert found["fixes"]["items"][0]["outcome"]["reachesGoal"]


def test_budget_that_allows_each_preemption_is_broken_by_all_together(why):
    allows_two = budget("scorer", "scorer", maxUnavailable=2)
    allows_two["status"] = {"disruptionsAllowed": 2}

    one, two = (why([*preempting(count), allows_two], "deploy/run") for count in (1, 2))

    assert one[1]["waitingOutcome"]["brokenBudgets"] == []
    assert "PodDisruptionBudget" not in one[0].rows["Preemption"]
    assert "PodDisruptionBudget scorer" in two[0].rows["Preemption"]
    assert two[1]["waitingOutcome"]["brokenBudgets"] == ["default/scorer"]


def test_priority_of_a_daemon_set_names_every_victim_and_comes_before_a_move(why):
    busy = [*map(node, "abcde"), *deployment("cart", "3500m", "a", "b")]
    agent = daemon_set("agent", "1", "a", "b", "c", "d", "e")
    for waiting in agent[1:3]:
        field = {"key": "metadata.name", "operator": "In", "values": [waiting["spec"]["nodeName"]]}
        terms = {"nodeSelectorTerms": [{"matchFields": [field]}]}
        del waiting["spec"]["nodeName"]
        waiting["spec"]["affinity"] = {
            "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}
        }
        waiting["status"] = {"phase": "Pending"}
    roomy = [node(name, "8") if name in "de" else node(name) for name in "abcde"]

    _, found = why([*roomy, *busy[5:], *agent], "ds/agent")

    priority, move, *_ = found["fixes"]["items"]
    assert priority["remedyKind"] == "priority"
    assert [step["code"] for step in move["steps"]] == ["move-pods"] * 2
    assert sorted(priority["evicts"]) == ["default/cart-old-0", "default/cart-old-1"]


def test_fewer_replicas_come_before_new_machines_and_say_that_no_rollout_could_run(why):
    items = [*map(node, "abc"), *deployment("anti", "1", *"abc", "", affinity=apart("anti"))]

    _, found = why(items, "deploy/anti")

    fewer, add, *_ = found["fixes"]["items"]
    assert [fix["steps"][0]["code"] for fix in (fewer, add)] == ["reduce-replicas", "add-node"]
    assert add["outcome"]["nextRollout"] is None  # with 4 replicas, one may be unavailable
    assert fewer["outcome"]["nextRollout"]["code"] == "no-node"
    assert any("next rollout" in row["text"] for row in fewer["rows"] if row["label"] == "Lasts")


def test_empty_cordoned_node_comes_before_a_new_node(why):
    items = [node("a"), cordoned("b"), *deployment("web", "3", "a", "")]

    assert why(items, "deploy/web")[0].fixes[0].commands == ["kubectl uncordon b"]


def test_rollout_that_a_fix_starts_frees_room_for_the_waiting_pods(why):
    items = [*map(node, "ab"), *deployment("web", "2500m", "a", "b", "", "")]

    _, found = why(items, "deploy/web")

    (lower,) = (f for f in found["fixes"]["items"] if f["steps"][0]["code"] == "lower-request")
    assert lower["message"].endswith("from 2500m to 1500m")
    assert (lower["outcome"]["ready"], lower["outcome"]["wanted"]) == (4, 4)


def test_nodes_are_also_for_the_pods_that_a_stateful_set_has_not_created(why):
    item, *pods = stateful_set("db", "3", "a", "", "", "")

    _, found = why([node("a"), item, *pods[:2]], "sts/db")

    (fix,) = (fix for fix in found["fixes"]["items"] if fix["addedNodes"])
    assert (fix["addedNodes"][0]["count"], fix["placedCount"], fix["waitingCount"]) == (3, 3, 3)


def test_every_waiting_pod_that_its_controller_keeps_is_deleted(why):
    on_delete = {"updateStrategy": {"type": "OnDelete"}, "podManagementPolicy": "Parallel"}
    tainted = node("a") | {"spec": {"taints": [{"key": "db", "effect": "NoSchedule"}]}}

    _, found = why([tainted, *stateful_set("db", "1", "", "", workload_spec=on_delete)], "sts/db")

    fix = found["fixes"]["items"][0]
    assert fix["steps"][-1]["command"] == "kubectl delete pod -n default db-0 db-1"
    assert fix["outcome"]["ready"] == 2


def test_all_waiting_pods_of_an_old_revision_are_deleted(why):
    item, *pods = stateful_set("db", "8", "", "")
    item["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    item["status"]["updateRevision"] = "db-new"

    screen, found = why([node("a"), item, *pods], "db-0")

    assert screen.fixes[0].commands == ["kubectl delete pod -n default db-0 db-1"]
    assert found["fixes"]["items"][0]["placedCount"] == 2


def test_bare_pod_is_a_workload_of_its_own(why):
    _, found = why([cordoned("a"), pod("waits", "1")], "waits")

    outcome = found["fixes"]["items"][0]["outcome"]
    assert outcome["workload"] == {"kind": "Pod", "namespace": "default", "name": "waits"}
    assert (outcome["waiting"], outcome["placed"], outcome["stop"]) == (1, 1, None)


def test_job_wants_the_pods_that_its_quota_refuses_too(why):
    job = deployment("batch", "3")[0] | {"apiVersion": "batch/v1", "kind": "Job", "status": {}}
    job["spec"] = {"parallelism": 4, "template": job["spec"]["template"]}
    pods = [pod(f"batch-{n}", "3", on=on, owner=("Job", "batch")) for n, on in enumerate(("a", ""))]
    counts = {"hard": {"pods": "2"}, "used": {"pods": "2"}}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "spec": counts, "status": counts}
    quota["metadata"] = {"name": "team", "namespace": "default"}

    _, found = why([node("a"), job, *pods, quota], "job/batch")

    outcome = found["waitingOutcome"] or found["fixes"]["items"][0]["outcome"]
    assert outcome["wanted"] == 4
    assert not outcome["reachesGoal"]


def test_pods_may_preempt_until_the_new_node_of_the_same_fix_joins(why):
    nodes = [node(name, labels={"pool": "general"}) for name in "ab"]
    misspelt = {"nodeSelector": {"pool": "genral"}, "priority": 9}
    items = [*nodes, *deployment("cart", "2", "a"), *deployment("run", "3", *[""] * 3, **misspelt)]

    _, found = why(items, "deploy/run")

    fixes = found["fixes"]["items"]
    (fix,) = (each for each in fixes if each["addedNodes"] and each["steps"][0]["command"])
    assert [each["workload"]["name"] for each in fix["outcome"]["evictions"]] == ["cart"]


def test_changed_job_is_recreated_with_its_running_pods(why):
    job = deployment("batch", "2100m")[0] | {"apiVersion": "batch/v1", "kind": "Job", "status": {}}
    job["spec"] = {"parallelism": 2, "template": job["spec"]["template"]}
    pods = [
        pod(f"batch-{n}", "2100m", on=on, owner=("Job", "batch")) for n, on in enumerate(("a", ""))
    ]

    _, found = why([node("a"), job, *pods], "job/batch")

    (fix,) = (f for f in found["fixes"]["items"] if f["steps"][0]["code"] == "lower-request")
    assert (fix["outcome"]["lowestReady"], fix["outcome"]["ready"]) == (0, 2)
    assert "from 2100m to 2000m," in fix_sentences(fix)[0]


def test_waiting_for_a_terminating_pod_names_the_victims_of_later_pods(why):
    leaving = pod("old", "4", on="a")
    leaving["metadata"]["deletionTimestamp"] = "2100-01-01T00:00:00Z"
    waiting = stateful_set("db", "3", "", priority=9)
    waiting[0]["spec"]["replicas"] = 2
    waiting[-1]["status"]["nominatedNodeName"] = "a"
    items = [node("a"), node("b"), leaving, *deployment("cart", "3", "b"), *waiting]

    screen, found = why(items, "sts/db")

    assert found["situation"] == "waiting-for-terminating"
    assert "the only pod of Deployment cart" in screen.rows["Preemption"]


def test_cascade_of_preemptions_with_one_end_is_exact(why):
    middle = deployment("cart", "3", "a", priority=5)
    high = deployment("run", "3", "", priority=9, nodeSelector={HOST: "a"})

    screen, found = why(
        [*map(node, "ab"), *middle, *deployment("low", "3", "b"), *high], "deploy/run"
    )

    assert found["waitingOutcome"]["cascades"]
    assert "in turn" in screen.rows["Preemption"]
    assert found["waitingOutcome"]["harmRange"] is None
    assert "timing" not in screen.rows["Preemption"]


def _equal_victims(*more):
    """Two pods preempt, on any two of four nodes whose pods are equally important."""
    victims = [*deployment("cart", "3", "a", "b"), *deployment("mail", "3", "c", "d")]
    return [*map(node, "abcd"), *victims, *deployment("run", "3", "", "", priority=9), *more]


def test_victims_that_depend_on_ties_are_ranges(why):
    screen, found = why(_equal_victims(), "deploy/run")

    harm = found["waitingOutcome"]["harmRange"]
    ranges = {each["workload"]["name"]: (each["fewest"], each["most"]) for each in harm["losses"]}
    assert ranges == {"cart": (0, 2), "mail": (0, 2)}
    assert (harm["fewest"], harm["most"]) == (2, 3)  # a busy scheduler may preempt twice
    assert "may evict both pods of Deployment mail" in screen.rows["Preemption"]
    assert "timing" in screen.rows["Preemption"]


@pytest.mark.parametrize("names", ["e", "efgh"])
def test_varying_victims_leave_out_the_workloads_that_no_order_reaches(why, names):
    others = [item for name in names for item in deployment(f"db-{name}", "3", name, priority=5)]

    screen, found = why(_equal_victims(*map(node, names), *others), "deploy/run")

    assert "instead" not in screen.rows["Preemption"]
    assert not found["waitingOutcome"]["harmRange"]["mayHitAny"]


@pytest.fixture
def few_samples(monkeypatch):
    """Let the samples miss a rare victim, as they would among more nodes."""
    monkeypatch.setattr(chance, "SAMPLES_WITHOUT_CHANGE", 2)
    monkeypatch.setattr(chance, "_SAMPLES_PER_OUTCOME", 0)


def _rare_victims(names, *more):
    """The pods of run need a node in `names` only if urgent takes three of their other four."""
    shared = [node(name, labels={"run": "yes"}) for name in [*"abcd", *names]]
    others = [*"012345", *"uvwxyz"]
    victims = [*deployment("cart", "3", "a", "b"), *deployment("mail", "3", "c", "d")]
    run = deployment("run", "3", "", "", priority=9, nodeSelector={"run": "yes"})
    urgent = deployment("urgent", "3", "", "", "", priority=10)
    batch = deployment("batch", "3", *others)
    return [*shared, *map(node, others), *victims, *batch, *run, *urgent, *more]


@pytest.mark.usefixtures("few_samples")
def test_varying_victims_may_include_only_lower_priorities(why):
    lower, higher = deployment("db", "3", "e", priority=5), deployment("dns", "3", "f", priority=10)

    screen, found = why(_rare_victims("ef", *lower, *higher), "deploy/run")

    sampled = [each["workload"]["name"] for each in found["waitingOutcome"]["harmRange"]["losses"]]
    assert "db" not in sampled
    assert "Deployment db" in screen.rows["Preemption"]
    assert "dns" not in screen.rows["Preemption"]


@pytest.mark.usefixtures("few_samples")
def test_varying_victims_among_many_workloads_may_include_any_lower_priority(why):
    others = [item for name in "efgh" for item in deployment(f"db-{name}", "3", name, priority=5)]

    screen, _ = why(_rare_victims("efgh", *others), "deploy/run")

    assert "any pod of lower priority" in screen.rows["Preemption"]
    assert "breaks no" not in screen.rows["Preemption"]


def test_added_nodes_suffice_if_other_pods_fill_the_first_that_joins(why):
    anti = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": HOST}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [anti]}}
    web = deployment("web", "1", "", "", affinity=apart)

    screen, _ = why([node("a"), *deployment("cart", "2", "a", "a", "", ""), *web], "deploy/web")

    assert "Add 3 nodes" in screen.fixes[0].action


def test_workload_gets_one_answer_if_one_fix_helps_all_its_pods(why):
    items = deployment("web", "3", "a", "", "")
    for item, cpu in ((items[-3], "3"), (items[-1], "1")):
        item["spec"]["containers"][0]["resources"] = {"requests": {"cpu": cpu, "memory": "9Gi"}}

    screen, found = why([node("a"), *items], "deploy/web")

    assert len(found["pods"]) == 1
    assert f"has 2 Pending pods, such as {found['pods'][0]['name']}:" in screen.verdict
    assert "reasons" not in screen.verdict


def test_preempt_has_a_priority_that_moves_the_outage_after_the_nodes_that_help_all(tmp_path):
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 9}
    items = [node("a"), *deployment("cart", "3", "a"), *deployment("run", "3", "", "")]
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps([*items, high | {"metadata": {"name": "high"}}]))

    answer = ask("preempt", "deploy/run", "--priority-class", "high", "-f", str(file), "--complete")

    add, priority = Screen.of(answer.out).fixes
    assert add.action.startswith("Add 2 nodes like a")
    assert "PriorityClass high" in priority.action
    assert "1 of the 2" in priority.rows["Result"]
