"""A new workload kind needs one type, one controller, and a line in each of two tables.

The tests add the toy kind to a copy of the package, as docs/development/recipes.md describes it.
"""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import kschedx
from tests.definitions import definition
from tests.replay.simulate.clusters import node, pod

ROOT = Path(__file__).parents[2]
TOY = Path(__file__).parent / "toy"
API_VERSION = "apps.example.com/v1"
SERVER = """
import json, sys
from tests.questions import ask

for line in sys.stdin:
    print(json.dumps(ask(*line.split())), flush=True)
"""
NO_CONTROLLER = "the controller of ToySet is not simulated"


def add_to_table(path, start, import_line, row):
    """Inserts the row before the first line with this start."""
    before, found, after = path.read_text().partition(f"\n    {start}")
    assert found
    before = before.replace("\nfrom kschedx.", f"\n{import_line}\nfrom kschedx.", 1)
    path.write_text(f"{before}\n    {row},{found}{after}")


def package_with_toy(folder, *, controller):
    package = Path(shutil.copytree(Path(kschedx.__file__).parent, folder / "kschedx"))
    shutil.copy(TOY / "toyset_type.py", package / "model/api/workloads/toyset.py")
    import_type = "from kschedx.model.api.workloads.toyset import ToySet"
    row = 'Kind(ToySet, ("apps.example.com",), "toysets", is_custom=True)'
    add_to_table(package / "model/snapshot/kinds.py", "Kind(Job,", import_type, row)
    if controller:
        shutil.copy(TOY / "toyset_controller.py", package / "replay/simulate/controllers/toyset.py")
        imports = f"{import_type}\nlazy from kschedx.replay.simulate.controllers import toyset"
        row = "ToySet: lambda: toyset.ToySetController"
        add_to_table(package / "replay/simulate/controllers/kinds.py", "DaemonSet:", imports, row)
    return folder


def toy_set(replicas, cpu, name="web", image="web:1"):
    labels = {"app": name}
    container = {"name": "c", "image": image, "resources": {"requests": {"cpu": cpu}}}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    return {
        "apiVersion": API_VERSION,
        "kind": "ToySet",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template},
    }


def cluster(cpu, *nodes):
    """Two nodes of 4 cpu, and a ToySet with one pod for each name; "" is a Pending pod."""
    owner = {"apiVersion": API_VERSION, "kind": "ToySet", "name": "web", "controller": True}
    pods = [pod(f"web-{n}", cpu, on=name, labels={"app": "web"}) for n, name in enumerate(nodes)]
    for item in pods:
        item["metadata"]["ownerReferences"] = [owner]
    defined = definition(kind="ToySet", group="apps.example.com")
    return [node("n1", "4"), node("n2", "4"), defined, toy_set(len(pods), cpu), *pods]


def serve(folder):
    """Yield a function that runs a command of the copy in this folder.

    One process runs them all.
    """
    with subprocess.Popen(
        [sys.executable, "-c", SERVER],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": os.pathsep.join((str(folder), str(ROOT)))},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:

        def ask(command, objects, manifest=None):
            listed = {"apiVersion": "v1", "kind": "List", "items": objects}
            (folder / "cluster.json").write_text(json.dumps(listed))
            (folder / "manifest.json").write_text(json.dumps(manifest))
            print(command, "-f cluster.json --complete -q -o json", file=process.stdin, flush=True)
            code, out, err = json.loads(process.stdout.readline())
            assert err == "" or err.startswith("hint: if that is intended")
            return code, json.loads(out)

        yield ask


@pytest.fixture(scope="module")
def complete(tmp_path_factory):
    yield from serve(package_with_toy(tmp_path_factory.mktemp("complete"), controller=True))


@pytest.fixture(scope="module")
def half_added(tmp_path_factory):
    yield from serve(package_with_toy(tmp_path_factory.mktemp("half-added"), controller=False))


def findings(report):
    return [(finding["rule"], finding["message"]) for finding in report["findings"]]


def test_why_explains_the_pods_and_patches_the_template(complete):
    _, report = complete("why toyset/web", cluster("5", ""))

    assert (report["workload"]["kind"], report["workload"]["pending"]) == ("ToySet", 1)
    (explanation,) = report["explanations"]
    assert explanation["situation"] == "too-small"
    assert "kubectl patch toyset" in json.dumps(explanation["fixes"])


CHECKS = {
    "new and small": (toy_set(3, "1", "new"), []),
    "new and too large": (toy_set(3, "64", "new"), ["unschedulable"]),
    "new, without capacity for a rollout": (toy_set(2, "3", "new"), ["can-never-roll"]),
    "a new image": (toy_set(2, "1", image="web:2"), []),
    "requests that no node has": (toy_set(2, "5"), ["rollout-deadlock"]),
}


@pytest.mark.parametrize(("manifest", "rules"), CHECKS.values(), ids=CHECKS)
def test_check_simulates_the_kind(complete, manifest, rules):
    status, report = complete("check manifest.json", cluster("1", "n1", "n2"), manifest)

    assert (status, [rule for rule, _ in findings(report)]) == (1 if rules else 0, rules)


@pytest.mark.parametrize(("cpu", "outcome"), [("1", "completes"), ("3", "deadlock")])
def test_simulate_upgrade_rolls_out_the_kind(complete, cpu, outcome):
    _, report = complete("simulate-upgrade toyset/web", cluster(cpu, "n1", "n2"))

    assert (report["outcome"], report["strategy"]) == (outcome, "one more pod at a time")


@pytest.mark.parametrize(("cpu", "ready"), [("1", 2), ("3", 1)])
def test_simulate_drain_recreates_pods_of_the_kind(complete, cpu, ready):
    _, report = complete("simulate-drain n1", cluster(cpu, "n1", "n2"))

    (workload,) = report["worst"]["workloads"]
    assert (workload["before"], workload["after"], workload["recreated"]) == (2, ready, True)


def test_snapshot_keeps_the_kind(complete):
    status, saved = complete("snapshot - --redact", cluster("1", "n1"))

    (item,) = (item for item in saved["items"] if item["kind"] == "ToySet")
    assert status == 0
    assert (item["apiVersion"], item["spec"]["replicas"]) == (API_VERSION, 1)


@pytest.mark.parametrize("manifest", [case[0] for case in CHECKS.values()], ids=CHECKS)
def test_check_without_a_controller_is_not_checked(half_added, manifest):
    command = "check manifest.json --fail-on not-checked"
    status, report = half_added(command, cluster("1", "n1", "n2"), manifest)

    message = (
        f"ToySet default/{report['checked'][0]['object']['name']} is not checked: {NO_CONTROLLER}"
    )
    assert (status, findings(report)) == (1, [("not-checked", message)])


@pytest.mark.parametrize("command", ["simulate-upgrade toyset/web", "simulate-drain n1"])
def test_simulation_without_a_controller_is_not_checked(half_added, command):
    _, report = half_added(command, cluster("1", "n1", "n2"))

    assert report["outcome"] == "not-checked"
    assert NO_CONTROLLER in json.dumps(report["worst"])


def test_rollout_without_a_controller_is_not_proved_from_spare_capacity(half_added):
    _, report = half_added("simulate-upgrade --all", cluster("1", "n1", "n2"))

    assert [rollout["outcome"] for rollout in report["rollouts"]] == ["not-checked"]
