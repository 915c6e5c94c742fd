"""Every command takes CloneSet, OpenKruise's StatefulSet and LeaderWorkerSet."""

import copy
import json
import re
import shlex

import pytest

from kschedx.model.api.json_patch import patched_document
from tests.advice.kubectl import operations_of
from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set
from tests.replay.simulate.custom_workloads import advanced_set, clone_set, leader_worker_set
from tests.screens import Screen, flat

pytestmark = pytest.mark.usefixtures("any_definition")

NODES = [node("n1"), node("n2")]
KINDS = {
    "cloneset/web": clone_set,
    "asts/web": advanced_set,
    "lws/web": lambda cpu, *nodes: leader_worker_set(cpu, nodes),
}
each_kind = pytest.mark.parametrize("target", KINDS)


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs a command on these objects. manifest.json has the manifest."""
    monkeypatch.chdir(tmp_path)

    def run(command, *objects, manifest=None):
        listed = {"apiVersion": "v1", "kind": "List", "items": [*NODES, *objects]}
        (tmp_path / "cluster.json").write_text(json.dumps(listed))
        (tmp_path / "manifest.json").write_text(json.dumps(manifest))
        return ask(*command.split(), "-f", "cluster.json", "--complete")

    return run


def report(answer):
    return json.loads(answer.out)


def manifest_of(objects):
    item = copy.deepcopy(objects[0])
    item.pop("status", None)
    del item["metadata"]["uid"]
    return item


def waiting():
    return deployment("report", "3", "")


@each_kind
def test_waiting_pod_takes_the_freed_room_and_each_fix_completes(run, target):
    objects = [*KINDS[target]("3", "n1", "n2"), *waiting()]
    found = report(run(f"simulate-upgrade {target} --image app:2 -o json", *objects))
    screen = run(f"simulate-upgrade {target} --image app:2", *objects).out

    assert found["outcome"] in ("deadlock", "at-risk")
    assert [competitor["pod"] for competitor in found["worst"]["thieves"]] == [
        "default/report-old-0"
    ]
    assert {each["outcome"] for each in found["withFixes"]} == {"completes"}
    assert (found["controllerBasis"], found["writtenFromSource"]) == ("compared", [])
    assert form_faults(screen) == []


@pytest.mark.parametrize(
    "objects",
    [
        clone_set("3", "n1", "n2", type="InPlaceIfPossible"),
        advanced_set("3", "n1", "n2", podUpdatePolicy="InPlaceIfPossible"),
    ],
    ids=["cloneset", "asts"],
)
def test_new_image_needs_no_room_in_place_but_a_new_variable_does(run, objects):
    manifest = manifest_of(objects)
    container = manifest["spec"]["template"]["spec"]["containers"][0]
    container["image"] = "app:2"
    image = run("simulate-upgrade --to manifest.json", *objects, *waiting(), manifest=manifest)
    container["env"] = [{"name": "MODE", "value": "fast"}]
    variable = run("simulate-upgrade --to manifest.json", *objects, *waiting(), manifest=manifest)

    assert (image.code, variable.code) == (0, 1)
    assert "2 pods in place" in Screen.of(image.out).rows["Strategy"]


def test_in_place_only_refuses_new_requests(run):
    objects = clone_set("1", "n1", type="InPlaceOnly")
    upgrade = run("simulate-upgrade cloneset/web --requests cpu=2", *objects)
    check = run(
        "check manifest.json",
        *objects,
        manifest=manifest_of(clone_set("2", "n1", type="InPlaceOnly")),
    )

    assert (upgrade.code, check.code) == (3, 1)
    assert "may change only in images (InPlaceOnly)" in upgrade.err
    assert "InPlaceOnly" in check.out


def after_patch(objects, command):
    """The objects after a printed kubectl patch of the first one."""
    words = shlex.split(command)
    assert words[:2] == ["kubectl", "patch"]
    return [patched_document(objects[0], operations_of(words)), *objects[1:]]


@pytest.mark.parametrize(
    ("objects", "name"),
    [
        (
            clone_set("3", "n1", "n2", maxSurge=1, maxUnavailable=0),
            "clonesets.v1alpha1.apps.kruise.io",
        ),
        (leader_worker_set("3", ("n1", "n2"), maxSurge=1, maxUnavailable=0), "leaderworkerset"),
    ],
    ids=["cloneset", "lws"],
)
def test_printed_patch_ends_a_surge_that_has_no_room(run, objects, name):
    fixes = report(run("simulate-upgrade web -o json", *objects))["fixes"]
    (fix,) = (each for each in fixes if each["remedyKind"] == "strategy")
    command = fix["steps"][0]["command"]

    assert command.startswith(f"kubectl patch {name}/web ")
    assert run("simulate-upgrade web --fail-on error", *after_patch(objects, command)).code == 0


@pytest.mark.parametrize(
    ("target", "objects", "paths"),
    [
        ("cloneset/web", clone_set("5", ""), ["/spec/template/"]),
        (
            "cloneset/web",
            clone_set("5", "", type="InPlaceOnly"),
            ["/spec/template/", "/spec/updateStrategy/type"],
        ),
        ("asts/web", advanced_set("5", ""), ["/spec/template/"]),
        (
            "lws/web",
            leader_worker_set("5", ("n1", ""), leader_cpu="1"),
            ["/spec/leaderWorkerTemplate/workerTemplate/"],
        ),
        (
            "lws/web",
            leader_worker_set("1", ("", "n1"), leader_cpu="5"),
            ["/spec/leaderWorkerTemplate/leaderTemplate/"],
        ),
    ],
)
def test_why_patches_the_template_of_the_pending_pod(run, target, objects, paths):
    (explanation,) = report(run(f"why {target} -o json", *objects))["explanations"]
    steps = (fix["steps"][0] for fix in explanation["fixes"]["items"])
    (patch,) = (step["patch"] for step in steps if step["code"] == "lower-request")
    changes = [each for each in patch if each["op"] != "test"]

    assert [each["path"][: len(path)] for each, path in zip(changes, paths, strict=True)] == paths
    assert changes[0]["value"] == "4"
    assert patched_document(objects[0], patch) != objects[0]


@each_kind
@pytest.mark.parametrize(
    ("exists", "cpu", "rules"),
    [
        (False, "1", []),
        (False, "5", ["unschedulable"]),
        (True, "2", []),
        (True, "5", ["rollout-deadlock"]),
    ],
)
def test_check_simulates_new_and_changed_workloads(run, target, exists, cpu, rules):
    objects = KINDS[target]("1", "n1", "n2") if exists else []
    manifest = manifest_of(KINDS[target](cpu, "n1", "n2"))
    found = report(run("check manifest.json -o json", *objects, manifest=manifest))

    has_outage = (target, cpu) == ("lws/web", "2")  # its only group restarts
    assert [finding["rule"] for finding in found["findings"]] == (["risk"] if has_outage else rules)


def test_change_of_the_leader_alone_is_rolled_out(run):
    objects = leader_worker_set("1", ("n1", "n2"), leader_cpu="1")
    manifest = manifest_of(leader_worker_set("1", ("n1", "n2"), leader_cpu="5"))
    found = report(run("simulate-upgrade --to manifest.json -o json", *objects, manifest=manifest))

    assert (found["change"], found["worst"]["stuck"]) == (["cpu request 1 -> 5"], ["default/web-0"])


@each_kind
def test_all_lists_the_workload_once(run, target):
    found = report(run("simulate-upgrade --all -o json", *KINDS[target]("3", "n1", "n2")))

    assert [(each["outcome"], each["controllerBasis"]) for each in found["rollouts"]] == [
        ("completes", "compared")
    ]


@each_kind
def test_drain_recreates_the_pods(run, target):
    found = report(run("simulate-drain n2 -o json", *KINDS[target]("1", "n1", "n2")))

    (workload,) = found["worst"]["workloads"]
    assert (workload["before"], workload["after"], workload["recreated"]) == (2, 2, True)


@each_kind
@pytest.mark.parametrize("options", ["", "--redact"])
def test_saved_snapshot_gives_the_same_outcome_and_keeps_no_variable(
    run, tmp_path, target, options
):
    objects = [*KINDS[target]("3", "n1", "n2"), *waiting()]
    objects = json.loads(
        json.dumps(objects).replace(
            '"image"', '"env": [{"name": "A", "value": "hunter2"}], "image"'
        )
    )
    before = report(run("simulate-upgrade --all -o json", *objects))
    assert run(f"snapshot saved.json {options}", *objects).code == 0
    after = report(ask("simulate-upgrade", "--all", "-o", "json", "-f", "saved.json"))

    def outcomes(found):
        return sorted((r["workload"]["kind"], r["outcome"], r["steps"]) for r in found["rollouts"])

    assert outcomes(after) == outcomes(before)
    assert "hunter2" not in (tmp_path / "saved.json").read_text()


def agent(on):
    """A pod of OpenKruise's DaemonSet for n2."""
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n2"]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    owner = "DaemonSet", "agent"
    item = pod("agent-x7k2p", "1", on=on, owner=owner, affinity={"nodeAffinity": required})
    item["metadata"]["ownerReferences"][0]["apiVersion"] = "apps.kruise.io/v1alpha1"
    return item


@pytest.mark.parametrize(("version", "warns"), [("1.35", False), ("1.31", True)])
def test_drain_evicts_a_pod_of_openkruises_daemon_set(run, version, warns):
    screen = run(f"simulate-drain n2 --k8s-version {version}", agent("n2")).out

    assert "default/agent is not simulated" in Screen.of(screen).rows["Unsure"]
    assert ("--force" in screen) == warns


def test_pod_of_openkruises_daemon_set_is_not_sent_to_another_node(run):
    screen = run("why agent-x7k2p", agent(""), *deployment("big", "4", "n2")).out

    assert "n2" in screen
    assert "affinity" not in screen


def test_check_points_at_the_line_of_a_leader_worker_set(run):
    manifest = manifest_of(leader_worker_set("5", ("n1", "n2")))
    (finding,) = report(run("check manifest.json -o json", manifest=manifest))["findings"]

    assert finding["field"]["path"].startswith("spec.leaderWorkerTemplate.workerTemplate.spec.")


def test_built_in_name_finds_openkruises_stateful_set_unless_it_has_a_group(run):
    objects = *advanced_set("1", ""), *stateful_set("db", "1", "n1")
    hint = "did you mean asts/default/web?"

    assert run("why sts/web", *objects).out == run("why asts/web", *objects).out != ""
    assert hint in run("why statefulset.apps/web", *objects).err


@each_kind
@pytest.mark.parametrize(
    "command",
    [
        "simulate-upgrade {}",
        "simulate-upgrade --all",
        "simulate-upgrade --to manifest.json",
        "check manifest.json",
    ],
)
def test_workload_of_a_kind_that_was_not_read_is_not_checked(run, tmp_path, target, command):
    objects = KINDS[target]("3", "n1", "n2")
    run("why", *objects[1:], manifest=manifest_of(objects))
    answer = ask(*command.format(target).split(), "-f", "cluster.json")

    assert re.search("^Not checked: |is not checked", flat(answer.out))
    assert "not read" in flat(answer.out)
    assert "would complete" not in flat(answer.out)


@each_kind
def test_why_finds_the_pods_of_a_workload_that_was_not_read(run, target):
    found = report(run(f"why {target} -o json", *KINDS[target]("5", "n1", "")[1:]))

    assert found["workload"]["pending"] == 1


def test_update_in_place_from_a_saved_snapshot_names_what_it_cannot_see(run):
    objects = clone_set("3", "n1", "n2", type="InPlaceIfPossible")
    manifest = manifest_of(objects)
    manifest["spec"]["template"]["spec"]["containers"][0]["image"] = "app:2"
    run("snapshot saved.json", *objects, manifest=manifest)
    answer = ask("simulate-upgrade", "--to", "manifest.json", "-f", "saved.json")

    assert "only --base shows whether the environment or commands" in flat(answer.out)


def test_stateful_set_of_a_leader_worker_set_that_was_not_read_is_not_checked(run):
    answer = run("simulate-upgrade sts/web", *leader_worker_set("3", ("n1", "n2"))[1:])

    assert re.match("Not checked: .*LeaderWorkerSet default/web", Screen.of(answer.out).verdict)


def test_headline_of_all_counts_the_workloads_that_were_not_read(run):
    operated = pod("db-0", "1", on="n2", owner=("Database", "db"))
    operated["metadata"]["ownerReferences"][0]["apiVersion"] = "example.com/v1"

    answer = run("simulate-upgrade --all", *clone_set("1", "n1")[1:], operated)

    assert re.search(
        "^Caution: of 2 rollouts, 1 needs caution and 1 is not checked", flat(answer.out)
    )
    assert "were not read" in flat(answer.out)


def test_wrong_name_gets_a_hint_in_its_own_namespace(run):
    objects = clone_set("1", "n1")
    elsewhere = copy.deepcopy(objects[0])
    elsewhere["metadata"] |= {"namespace": "shop", "uid": "other"}

    assert "mean clone/default/web?" in run("why cloneset/wbe -n default", *objects, elsewhere).err
