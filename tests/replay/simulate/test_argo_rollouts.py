"""Every command takes a Rollout of Argo Rollouts."""

import copy
import json
import re
import shlex

import pytest

from kschedx.model.api.json_patch import patched_document
from tests.advice.kubectl import operations_of
from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.argo_clusters import (
    HASH,
    ROUTED,
    canary,
    rollout,
    template,
    updating,
    with_workload_ref,
)
from tests.replay.simulate.clusters import budget, node, pod
from tests.screens import Screen, flat

NODES = [node("a", "2"), node("b", "2"), node("c", "2")]
PAUSE = {"pause": {}}
UPDATE = ("simulate-upgrade", "rollout/web", "--image", "app:2")
APART = {"requiredDuringSchedulingIgnoredDuringExecution": {}}


def blue_green(**more):
    return {"blueGreen": {"activeService": "web", **more}}


@pytest.fixture
def write(tmp_path):
    def write(objects):
        path = tmp_path / f"{len(list(tmp_path.iterdir()))}.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        return str(path)

    return write


@pytest.fixture
def screen(write):
    def screen(objects, *question):
        _, out, err = ask(*question, "-f", write([*NODES, *objects]), "--complete")
        assert not err
        return out

    return screen


@pytest.fixture
def report(screen):
    return lambda objects, *question: json.loads(screen(objects, *question, "-o", "json"))


def after_command(objects, printed):
    """Return the objects after the patch of a printed kubectl command."""
    _, verb, target, *_ = words = shlex.split(printed.splitlines()[-1])
    assert verb == "patch"
    return [
        patched_document(each, operations_of(words))
        if f"{each['kind'].lower()}/{each['metadata']['name']}" == target
        else each
        for each in objects
    ]


def manifest(item):
    return {key: value for key, value in copy.deepcopy(item).items() if key != "status"}


STUCK = {
    "canary": (rollout(canary(25, PAUSE), "2", *"abc"), "step 1 of 2 (setWeight 25)", 4),
    "routed": (
        rollout(canary(25, {"analysis": {"templates": []}}, **ROUTED), "1", *"aabc"),
        "its promotion after step 2 of 2",
        8,
    ),
    "delay": (
        rollout(canary(75, scaleDownDelaySeconds=60, **ROUTED), "1", *"aabc"),
        "step 1 of 1 (setWeight 75)",
        8,
    ),
    "apart": (rollout(blue_green(antiAffinity=APART), "1", *"abc"), "its blue-green switch", 6),
}


@pytest.mark.parametrize("name", STUCK)
def test_answer_names_step_and_peak_and_its_command_repairs_the_rollout(name, screen, report):
    objects, step, peak = STUCK[name]

    text, reached = screen(objects, *UPDATE), report(objects, *UPDATE)["worst"]["strategyStep"]
    repaired = after_command(objects, screen(objects, *UPDATE, "--fix", "1"))

    assert Screen.of(text).lacks([f"at {step}."], {"Strategy": [f"room for {peak} pods"]}) == []
    assert "not tested" not in flat(screen(objects, *UPDATE, "--details"))
    assert form_faults(text) == []
    assert (reached["name"], reached["peakPods"]) == (step, peak)
    assert report(repaired, *UPDATE)["outcome"] == "completes"


def test_preview_that_fits_proves_nothing_and_the_fix_adds_nodes_for_the_peak(screen):
    strategy = blue_green(previewReplicaCount=1, autoPromotionEnabled=False)

    objects = rollout(strategy, "1", *"aabbc", progressDeadlineAbort=True)
    text = flat(screen(objects, *UPDATE))

    assert "would deadlock at its blue-green switch" in text
    assert "After 10m without progress it is aborted" in text
    assert "somebody promotes the Rollout" in flat(screen(objects, *UPDATE, "--details"))
    assert "1. Add 2 nodes like a" in text


def test_waiting_pod_takes_the_freed_room_and_the_fix_completes(report):
    objects = rollout(canary(50, PAUSE, maxSurge=0, maxUnavailable=1), "2", *"abc")

    answer = report([*objects, pod("report", "2")], *UPDATE)

    assert answer["outcome"] == "deadlock"
    assert [competitor["pod"] for competitor in answer["worst"]["thieves"]] == ["default/report"]
    codes = [fix["steps"][0]["code"] for fix in answer["fixes"]]
    assert codes == ["raise-priority", "hold-pods", "add-node"]
    assert [run["outcome"] for run in answer["withFixes"]] == ["completes"] * 3
    assert report(objects, *UPDATE)["outcome"] == "completes"


def test_timed_pauses_count_and_analysis_is_an_assumption(report):
    steps = 25, {"pause": {"duration": "1h"}}, {"experiment": {}}

    answer = report(rollout(canary(*steps), "1", *"abc"), *UPDATE)

    assert 3600 < answer["worst"]["seconds"] < 3800
    assert (
        "each analysis and experiment succeeds at once and needs no room" in answer["assumptions"]
    )


def test_slow_pods_miss_a_deadline_that_aborts(report):
    objects = rollout(canary(25), "1", *"abc", progressDeadlineAbort=True)

    answer = report(objects, *UPDATE, "--start-seconds", "700")

    assert (answer["outcome"], answer["cause"]) == ("deadlock", "it misses its progress deadline")


@pytest.mark.parametrize(
    ("objects", "outcome", "cause"),
    [
        (rollout(canary(25), "1", "a", paused=True), "held", "the Rollout is paused"),
        (rollout(blue_green(scaleDownDelaySeconds=0), "1", "a"), "held", "keeps the old pods"),
        (
            rollout(canary(dynamicStableScale=True), "1", "a"),
            "not-checked",
            "Argo Rollouts rejects",
        ),
        (rollout(canary(), "1", "a")[::2], "not-checked", "ReplicaSets were not read"),
        (with_workload_ref(rollout(canary(), "1", "a"))[:-2], "not-checked", "Deployment web"),
    ],
)
def test_update_that_cannot_run_says_why(objects, outcome, cause, report):
    answer = report(objects, *UPDATE)

    assert answer["outcome"] == outcome
    assert cause in answer["cause"]


def test_why_names_the_step_of_an_update_under_way(screen):
    objects = updating(rollout(canary(10, PAUSE, 50), "2", *"abc"), "2", "")

    card = Screen.of(screen(objects, "why", "rollout/web"))

    assert "step 1 of 3 (setWeight 10)" in card.rows["Strategy"]
    assert "maxSurge 0, maxUnavailable 1" in card.fixes[0].action
    assert "rollout completes" in card.fixes[0].rows["Result"]


@pytest.mark.parametrize("refers", [False, True])
def test_fix_for_a_pending_pod_changes_the_template_where_it_is(refers, screen):
    objects = updating(rollout(canary(25, PAUSE), "1", *"abc"), "3", "")
    if refers:
        objects = with_workload_ref(objects)
        objects[-2]["spec"]["template"] = template("3", "app:2")

    printed = screen(objects, "why", "web-new-0", "--fix", "1")

    changed = after_command(objects, printed)[-2 if refers else 0]
    assert changed["spec"]["template"] == template("1", "app:2")


@pytest.mark.parametrize("target", ["rollout/web", "deploy/web"])
def test_pods_of_a_referenced_deployment_run_besides_those_of_the_rollout(target, report):
    def outcome(*nodes):
        objects = with_workload_ref(rollout(canary(25), "1", *"abc"), *nodes)
        answer = report(objects, "simulate-upgrade", target, "--image", "app:2")
        return answer["outcome"]

    assert (outcome(), outcome(*"abc")) == ("completes", "deadlock")


@pytest.mark.parametrize(("scale_down", "problems"), [("never", 1), ("progressively", 0)])
def test_new_rollout_takes_over_the_room_of_its_deployment(scale_down, problems, write, report):
    item, *_ = objects = rollout(canary(), "1", *"aabb")
    stored = with_workload_ref(objects, *"aabb", scaleDown=scale_down)[len(objects) :]

    findings = report(stored, "check", write([manifest(item)]))["findings"]

    assert sum(finding["rule"] == "unschedulable" for finding in findings) == problems


def test_check_rolls_out_a_changed_rollout_and_a_changed_referenced_deployment(write, screen):
    routed = rollout(canary(25, **ROUTED), "1", *"abc")
    referring = with_workload_ref(copy.deepcopy(routed))

    for objects, index in ((routed, 0), (referring, -2)):
        changed = manifest(objects[index])
        assert "OK: no problems" in screen(objects, "check", write([changed]))
        changed["spec"]["template"] = template("1500m")
        text = flat(screen(objects, "check", write([changed])))
        assert "Rollout default/web would deadlock at step 1 of 1 (setWeight 25)" in text


def test_restart_evicts_without_a_surge(write, report):
    objects = rollout(canary(25), "2", *"abc")
    restart = manifest(objects[0])
    restart["spec"]["restartAt"] = "2030-01-01T00:00:00Z"

    answer = report(objects, "simulate-upgrade", "--to", write([restart]), "--no-new-pods")

    assert (answer["outcome"], answer["worst"]["ready"]["lowest"]) == ("completes", 2)
    assert answer["writtenFromSource"] == ["restartAt"]


def test_drain_recreates_pods_and_leaves_a_paused_update_alone(report):
    objects = updating(rollout(canary(25, PAUSE), "500m", *"abc"), "500m", "a", step=1)
    objects[0]["spec"]["replicas"] = 4

    answer = report([*objects, budget("web", "web", minAvailable="75%")], "simulate-drain", "a")

    [pods] = answer["worst"]["workloads"]
    assert answer["outcome"] == "completes"
    assert (pods["before"], pods["lowest"], pods["after"]) == (4, 3, 4)


@pytest.mark.parametrize("options", [(), ("--redact",)])
def test_snapshot_keeps_the_answer_and_drops_other_fields(options, write, tmp_path):
    steps = 25, {"pause": {"duration": 30}}, {"analysis": {"args": [{"value": "hunter2"}]}}, 75
    threshold = {"type": "Percent", "value": 90}
    objects = rollout(canary(*steps, replicaProgressThreshold=threshold, **ROUTED), "1", *"aabc")
    source, saved = write([*NODES, *with_workload_ref(objects)]), tmp_path / "saved.json"

    ask("snapshot", str(saved), "-f", source, "--complete", *options)

    _, out, _ = ask("simulate-upgrade", "--all", "-f", str(saved))
    assert "at step 4 of 4 (setWeight 75)" in flat(out)
    assert "hunter2" not in saved.read_text()


@pytest.mark.parametrize("target", ["rollout/web", "--all"])
def test_rollout_that_was_not_read_is_not_checked(target, write):
    source = write([*NODES, *rollout(canary(25), "1", "a")[1:]])

    code, out, _ = ask("simulate-upgrade", target, "-f", source)

    assert code == 0
    assert Screen.of(out).lacks(["Not checked", "web", "not read"], {}) == []


def under_way(**status):
    """A routed canary whose third new pod has no room."""
    stable = rollout(canary(25, PAUSE, 75, **ROUTED), "1", *"aabb")
    objects = updating(stable, "1", *"cc", "", step=2)
    objects[0]["status"] |= status
    return objects


def aborted():
    objects = updating(rollout(canary(25, PAUSE, 75, **ROUTED), "1", *"aabb"), "1")
    objects[0]["status"]["abort"] = True
    return objects


@pytest.mark.parametrize("target", ["rollout/web", "--all"])
def test_update_under_way_goes_on_if_no_change_is_asked_for(target, screen):
    text = flat(screen(under_way(), "simulate-upgrade", target, "--details"))

    assert "at step 3 of 3 (setWeight 75)" in text
    assert "new pod template" not in text


@pytest.mark.parametrize(
    ("objects", "state"), [(under_way(), "is under way at step 3"), (aborted(), "has been aborted")]
)
def test_change_says_that_it_replaces_an_unfinished_update(objects, state, screen):
    text = flat(screen(objects, "simulate-upgrade", "rollout/web", "--image", "app:3", "--details"))

    assert f"replaces the update that {state}" in text
    assert "rollback would not help" not in text


def test_why_without_a_pending_pod_explains_the_number_of_pods(screen):
    referring = with_workload_ref(rollout(canary(25), "1", "a"))

    assert "aborted" in Screen.of(screen(aborted(), "why", "rollout/web")).rows["Why"]
    assert "Rollout web" in Screen.of(screen(referring, "why", "deploy/web")).rows["Why"]


def test_priority_that_evicts_the_active_pods_comes_last_with_its_harm(report):
    objects = [*rollout(blue_green(), "2", *"abc"), pod("huge", "9")]

    answer = report(objects, *UPDATE)

    assert [fix["steps"][0]["code"] for fix in answer["fixes"]] == ["add-node", "raise-priority"]
    harm = " ".join(row["text"] for row in answer["fixes"][1]["rows"] if row["label"] == "Harm")
    assert "web is down while its 3 pods restart" in harm
    assert "evicts 3 of its own old pods" in harm


@pytest.mark.parametrize("kept_out_by", ["selector", "taint"])
def test_new_node_is_like_one_that_the_pods_may_use(kept_out_by, write):
    objects = rollout(blue_green(), "2", "b")
    other, its_node = node("a", "2"), node("b", "2")
    if kept_out_by == "taint":
        other["spec"] = {"taints": [{"key": "nvidia.com/gpu", "effect": "NoSchedule"}]}
    else:
        its_node["metadata"]["labels"]["pool"] = "web"
        objects[0]["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "web"}
    objects[0]["spec"]["replicas"] = 2

    _, out, _ = ask(*UPDATE, "-f", write([other, its_node, *objects]), "--complete")

    assert "nodes like b " in flat(out)


def test_check_points_at_the_request_in_the_referenced_deployment(write, report):
    objects = with_workload_ref(rollout(canary(25), "1", *"abc"))
    changed = manifest(objects[-2])
    changed["spec"]["template"] = template("9")

    [finding] = report(objects, "check", write([changed]))["findings"]

    assert finding["field"]["path"].endswith("resources.requests.cpu")


@pytest.mark.parametrize(
    "command", ["simulate-upgrade deploy/web", "simulate-upgrade --all", "check {}"]
)
def test_deployment_of_a_rollout_that_was_not_read_is_not_checked(command, write):
    objects = with_workload_ref(rollout(canary(25), "1", *"abc"))
    changed = manifest(objects[-2])
    changed["spec"]["template"] = template("9")

    _, out, _ = ask(*command.format(write([changed])).split(), "-f", write([*NODES, *objects[1:]]))

    assert re.search(r"Not checked: [^.]*default/web|web is not checked", flat(out))
    assert "would complete" not in flat(out)


def test_update_that_is_stuck_on_its_anti_affinity_restarts_with_a_preferred_one(screen, report):
    stable = {"key": HASH, "operator": "In", "values": ["old"]}
    term = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchExpressions": [stable]},
    }
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    at_rest = rollout(canary(25, antiAffinity=APART), "1", *"abc")
    objects = updating(at_rest, "1", "", affinity=apart)
    objects[0]["spec"]["template"]["metadata"]["labels"] = {"app": "web"}

    text = flat(screen(objects, "why", "rollout/web"))
    repaired = after_command(objects, screen(objects, "why", "rollout/web", "--fix", "1"))

    assert "1. Make the antiAffinity preferred instead of required, and add a pod label" in text
    assert report(repaired, "simulate-upgrade", "rollout/web")["outcome"] == "completes"


def test_only_an_update_that_has_not_begun_gets_advice_for_before_it(screen):
    assert "What to do\n" in screen(under_way(), "simulate-upgrade", "rollout/web")
    assert "What to do before the rollout" in screen(STUCK["apart"][0], *UPDATE)
