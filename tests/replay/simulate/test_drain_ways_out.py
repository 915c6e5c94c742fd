"""A blocked drain names the pod that it waits for, and a way out."""

import pytest

from kschedx.answers.nodes.drain import DrainPlan, simulate_drain
from kschedx.output.render.text.fixes import render_fix
from tests.changes.detection.failing_clusters import ClusterFile, karpenter_in_zone_a
from tests.lines import fix_sentences
from tests.replay.autoscalers.node_pools import node_pool
from tests.replay.simulate.clusters import budget, choice, cluster, deployment, pod, stateful_set
from tests.replay.simulate.drains import HOST, ZONE, answer, pool, with_volumes

ONE_AT_A_TIME = budget("web", "web", maxUnavailable=1)
NEVER = budget("web", "web", maxUnavailable=0)
DRAIN, UPGRADE = "simulate-drain n1", "simulate-upgrade --nodes pool=a"
SCRATCH = {"volumes": [{"name": "tmp", "emptyDir": {}}]}


def failing(items, place, reason="CrashLoopBackOff", phase="Running"):
    items[place]["status"] = {
        "phase": phase,
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [{"name": "c", "state": {"waiting": {"reason": reason}}}],
    }
    return items


@pytest.mark.parametrize(("command", "place"), [(DRAIN, 0), (UPGRADE, 1)])
def test_forgotten_cordon_is_lifted_although_no_node_helps_the_evicted_pod(command, place):
    nodes = pool("aaa")
    nodes[2]["spec"] = {"unschedulable": True}
    web = with_volumes(stateful_set("web", "1", "n1", "n2", ""), HOST, "n1", "n2", "n3")

    got = answer([nodes, web, ONE_AT_A_TIME], command)

    assert got.screen.lacks(["default/web-2", "Pending", "n3", "cordoned"], {}) == []
    assert got.fixes[place] == ["uncordon"]
    assert got.screen.fixes[place].commands == ["kubectl uncordon n3"]


@pytest.mark.parametrize(("priority", "count"), [(0, 2), (-1, 1)])
def test_new_nodes_for_an_awaited_pod_have_room_for_those_that_could_be_first(priority, count):
    web = with_volumes(stateful_set("web", "3", "n1", "n2", ""), ZONE, "a", "a", "c")
    others = pod("full", "3", on="n3")
    competitor = pod("zz-rival", "3", priority=priority, nodeSelector={ZONE: "c"})

    got = answer([pool("aaca"), web, others, competitor, ONE_AT_A_TIME], DRAIN)

    assert "zone c" in got.screen.verdict
    (added,) = got.report["fixes"][0]["addedNodes"]
    assert (added["count"], added["zone"]) == (count, "c")


def test_awaited_pod_that_no_node_helps_is_named_in_the_fix():
    web = stateful_set("web", "1", "n1", "n2", "")
    web[-1]["spec"]["schedulingGates"] = [{"name": "example.com/approval"}]

    got = answer([pool("aaa"), web, ONE_AT_A_TIME], DRAIN)

    assert "default/web-2" in got.screen.fixes[0].action
    assert "kschedx why default/web-2" in got.screen.fixes[0].rows["Check"]


def test_fix_of_a_drain_is_complete_although_the_evicted_workload_keeps_crashing():
    agent = failing(failing(deployment("agent", "1", "n1", "n2"), -2), -1)
    others = [deployment("api", "1", "n1"), budget("api", "api", minAvailable=1)]
    parts = [pool("aa"), agent, budget("agent", "agent", minAvailable=1), *others]

    got = answer([*parts, deployment("single", "1", "n1")], "simulate-drain n1")

    first = got.report["fixes"][0]
    assert "evict-unhealthy-pods" in [step["code"] for step in first["steps"]]
    assert first["complete"]


def test_crashing_replica_is_named_and_its_budget_is_not_bypassed():
    web = failing(deployment("web", "1", "n1", "n2", "n3"), -2)

    got = answer([pool("aaa"), web, ONE_AT_A_TIME], DRAIN)

    assert got.has("Found", "default/web-old-1", "n2", "CrashLoopBackOff")
    assert "default/web-old-1" in got.screen.fixes[0].action
    assert "--disable-eviction" not in got.text


@pytest.mark.parametrize(
    ("nodes", "awaited"),
    [
        (("n1", "n2"), "pod default/web-old-1"),
        (("n1", "n1"), "pods default/web-old-0 and default/web-old-1"),
        (("n1", "n2", "n3"), "pods default/web-old-1 and default/web-old-2"),
    ],
)
def test_the_pods_to_repair_are_enough_for_the_budget(nodes, awaited):
    web = failing(failing(deployment("web", "1", *nodes), -1), -2)

    got = answer([pool("aaa"), web, ONE_AT_A_TIME], DRAIN)

    assert f"Get {awaited} Ready first" in [fix["action"] for fix in got.report["fixes"]]


def test_failing_replacement_leads_to_the_pod_that_it_takes_after():
    web = failing(deployment("web", "1", "n1", "n2", "n3"), -3)

    got = answer([pool("aaa"), web, ONE_AT_A_TIME], UPGRADE)

    assert got.has("Found", "new pod of Deployment default/web", "n1", "not Ready")
    assert "default/web-old-0" in got.screen.fixes[0].action


def test_replica_that_is_never_removed_is_named():
    web = stateful_set("web", "1", "n1", "n2", "n3")
    web[-1]["metadata"] |= {"deletionTimestamp": "2026-03-01T08:00:05Z", "finalizers": ["a.b/c"]}

    got = answer([pool("aaa"), web, ONE_AT_A_TIME], DRAIN)

    assert got.has("Found", "default/web-2", "finalizer a.b/c")
    assert "default/web-2 replaced" in got.screen.fixes[0].action


def test_eviction_is_disabled_if_nothing_else_helps():
    web = with_volumes(stateful_set("web", "1", "n1", "n1", "n2"), HOST, "n1", "n1", "n2")

    got = answer([pool("aa"), web, ONE_AT_A_TIME], DRAIN)

    assert got.commands == ["kubectl drain n1 --disable-eviction"]
    assert "default/web ends with 1 of 3 pods Ready while n1" in got.screen.fixes[0].rows["Harm"]


@pytest.mark.parametrize(
    ("zones", "command", "offered"),
    [("a", DRAIN, True), ("aa", DRAIN, False), ("a", f"{UPGRADE} --like eks", False)],
)
def test_disabled_eviction_is_offered_beside_other_fixes_only_on_a_single_node(
    zones, command, offered
):
    parts = [pool(zones), stateful_set("web", "1", "n1"), budget("web", "web", minAvailable=1)]

    assert ("--disable-eviction" in str(answer(parts, command).report["fixes"])) == offered


@pytest.mark.parametrize(
    ("reason", "phase", "outcome"),
    [("ImagePullBackOff", "Pending", "completes"), ("CrashLoopBackOff", "Running", "stuck")],
)
def test_budget_protects_a_failing_replacement_only_if_it_starts(reason, phase, outcome):
    web = failing(deployment("web", "1", "n1"), -1, reason, phase)
    parts = [pool("aa"), web, budget("web", "web", minAvailable=1)]

    assert answer(parts, UPGRADE).outcome == outcome


def test_budget_behind_a_missing_option_is_named():
    cache = deployment("cache", "1", "n1", "n2", **SCRATCH)

    got = answer([pool("aa"), cache, deployment("web", "1", "n1"), NEVER], DRAIN)

    assert "PodDisruptionBudget default/web" in got.screen.verdict
    assert got.has("Then", "--delete-emptydir-data", "Deployment default/cache")
    assert got.report["blockingBudgets"] == ["default/web"]
    assert " ".join(fix_sentences(got.report["fixes"][0])).count("emptyDir data") == 1
    assert got.screen.fixes[1].action.startswith("Or")
    assert "Lasts" not in got.screen.fixes[1].rows


def test_room_for_evicted_pods_does_not_hide_the_loss_of_a_pod_without_a_controller():
    web = deployment("web", "3", "n1", "n2")

    got = answer([pool("aa"), web, pod("debug", "100m", on="n1")], f"{DRAIN} --force")

    assert got.fixes == [["add-node"]]
    assert got.screen.table["pod default/debug"] == "1 0 0 gone"


def test_warning_does_not_blame_a_budget_for_what_any_drain_does():
    pinned = deployment("cache", "1", "n1", nodeSelector={HOST: "n1"}, **SCRATCH)

    got = answer([pool("aa"), pinned, deployment("web", "1", "n1", "n2"), NEVER], DRAIN)

    assert got.screen.do_not == ""


@pytest.mark.parametrize(("zones", "is_held"), [("a", True), ("aa", False)])
def test_script_runs_nothing_before_a_person_has_added_the_nodes(zones, is_held):
    snapshot = cluster(pool(zones), deployment("web", "1", "n1"), NEVER)
    fixes = simulate_drain(snapshot, ["n1"], choice(), DrainPlan()).fixes

    script = render_fix(next(fix for fix in fixes if "restart-elsewhere" in fix.codes))

    assert "kubectl rollout restart" in script
    assert all(line.startswith(("#", "kubectl get ")) for line in script.splitlines()) == is_held


@pytest.mark.parametrize("options", ["", "--force"])
def test_pod_of_a_custom_resource_without_a_controller_may_come_back(options):
    catalog = pod("catalog-x", "1", on="n1")
    owner = {"apiVersion": "operators.coreos.com/v1alpha1", "kind": "CatalogSource", "name": "c"}
    catalog["metadata"]["ownerReferences"] = [owner]

    got = answer([pool("aa"), catalog], f"{DRAIN} {options}")

    assert got.has("Unsure" if options else "Needs", "CatalogSource c", "default/catalog-x")
    assert not any(words in got.text for words in ("nothing would", "does not come back"))
    assert got.commands == ([] if options else ["kubectl drain n1 --force"])


def webhook(name="guard.example.org", resources=("pods/eviction",), group="", **more):
    rule = {"operations": ["CREATE"], "apiGroups": [group], "resources": list(resources)}
    return {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "guard"},
        "webhooks": [{"name": name, "rules": [rule], **more}],
    }


@pytest.mark.parametrize(
    ("hook", "options", "outcome"),
    [
        (webhook(), "", "not-checked"),
        (webhook(namespaceSelector={"matchLabels": {"team": "a"}}), "", "not-checked"),
        (webhook(), "--disable-eviction", "completes"),
        (webhook(resources=["pods"]), "", "completes"),
        (webhook(group="queue.example"), "", "completes"),
        (webhook(resources=["*", "pods/eviction"]), "", "completes"),
        (webhook(namespaceSelector={"matchLabels": {"team": "b"}}), "", "completes"),
        (webhook(objectSelector={"matchLabels": {"app": "web"}}), "", "completes"),
        (webhook("strimzi-drain-cleaner.strimzi.io"), "", "completes"),
    ],
)
def test_drain_is_not_checked_if_a_webhook_guards_its_evictions(hook, options, outcome):
    metadata = {"name": "default", "labels": {"team": "a"}}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}

    got = answer(
        [pool("aa"), namespace, deployment("web", "1", "n1", "n2"), hook], f"{DRAIN} {options}"
    )

    assert (got.outcome, got.status) == (outcome, 0)
    assert ("guard.example.org" in got.screen.verdict) == (outcome == "not-checked")
    assert not got.has("Unsure", "guard.example.org")


def test_webhook_of_a_policy_engine_is_an_assumption():
    got = answer([pool("aa"), deployment("web", "1", "n1"), webhook(resources=["*/*"])], DRAIN)

    assert "no eviction is refused by guard.example.org" in got.report["assumptions"]


@pytest.mark.parametrize(("zones", "is_stuck"), [("aaa", True), ("aaaa", False)])
def test_restart_waits_for_its_rollout_only_if_that_ends(zones, is_stuck):
    web = deployment("web", "3", "n1", "n2")

    got = answer([pool(zones), web, budget("web", "web", minAvailable=2)], DRAIN)

    restart = "kubectl cordon n1 && kubectl rollout restart deployment/web -n default"
    wait = "" if is_stuck else " && kubectl rollout status deployment/web -n default"
    place = got.fixes.index(["restart-elsewhere"])
    rows = got.report["fixes"][place]["rows"]
    commands = (line for row in rows if row["label"] == "Run" for line in row["lines"])
    assert " ".join(commands) == restart + wait
    assert (any("Pending" in row["text"] for row in rows), place > 0) == (is_stuck, is_stuck)


def test_a_command_waits_for_new_pods_only_after_the_patch_that_they_need():
    web = deployment("web", "1", "n1", nodeSelector={"disk": "ssd"})
    nodes = pool("aa")
    nodes[0]["metadata"]["labels"]["disk"] = "ssd"

    got = answer([nodes, web, budget("web", "web", minAvailable=1)], DRAIN)

    scripts = (" ".join(step["command"] for step in fix["steps"]) for fix in got.report["fixes"])
    both = [each for each in scripts if "nodeSelector" in each and "rollout status" in each]
    assert both
    assert all(each.index("nodeSelector") < each.index("rollout status") for each in both)


def test_a_command_waits_for_new_pods_only_after_their_node_pool_may_grow(tmp_path):
    _, only_node = karpenter_in_zone_a()
    items = node_pool(cpu=4), only_node, *deployment("web", "1", "a0"), NEVER

    fixes = ClusterFile(tmp_path, *items).report("simulate-drain a0")["fixes"]

    codes = [[step["code"] for step in fix["steps"]] for fix in fixes]
    assert ["raise-node-pool-limit", "restart-elsewhere"] in codes


def test_a_limit_that_two_blockers_need_is_raised_once(tmp_path):
    _, only_node = karpenter_in_zone_a()
    first = *deployment("api", "1", "a0", "a0"), budget("api", "api", maxUnavailable=1)
    items = node_pool(cpu=4), only_node, *first, *deployment("web", "1", "a0"), NEVER

    fixes = ClusterFile(tmp_path, *items).report("simulate-drain a0")["fixes"]

    assert [step["code"] for step in fixes[0]["steps"]] == [
        "raise-node-pool-limit",
        "restart-elsewhere",
    ]
