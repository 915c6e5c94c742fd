"""A diff shows the user's own manifest, and no default or stored field that it lacks."""

import json

import pytest
import yaml

from kschedx.advice.kubectl.as_written import ObjectChange
from kschedx.advice.kubectl.diffs import diff_of_manifest, object_diff
from kschedx.model.cluster.wording.references import ObjectName
from tests.grid.cells import cell_named
from tests.questions import ask

WEB = ObjectName("Deployment", "shop", "web")
APPS = {"key": "dedicated", "value": "apps"}
SPOT = {"key": "spot", "operator": "Exists"}
NOT_READY = {"key": "node.kubernetes.io/not-ready", "operator": "Exists"}


def container(name, cpu=None, **fields):
    return {"name": name, **fields} | ({"resources": {"requests": {"cpu": cpu}}} if cpu else {})


CASES = {
    "a toleration that only the cluster has": (
        {"tolerations": [APPS]},
        {"tolerations": [APPS | {"operator": "Equal"}]},
        {},
        ["spec", "+ tolerations:", "+ - {key: dedicated, value: apps}"],
    ),
    "a list that only admission has begun": (
        {"tolerations": [NOT_READY]},
        {"tolerations": [NOT_READY, APPS]},
        {},
        ["spec", "+ tolerations:", "+ - {key: dedicated, value: apps}"],
    ),
    "a list that only the manifest has": (
        {},
        {"tolerations": [APPS]},
        {"tolerations": [SPOT]},
        ["spec", "  tolerations:", "+ - {key: dedicated, value: apps}"],
    ),
    "a default beside a written value": (
        {"rollingUpdate": {"maxSurge": "25%", "maxUnavailable": 1}},
        {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
        {"rollingUpdate": {"maxUnavailable": 1}},
        ["spec.rollingUpdate", "- maxUnavailable: 1", "+ maxUnavailable: 0", "+ maxSurge: 1"],
    ),
    "a default that is removed": (
        {"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%"}}},
        {"strategy": {"type": "Recreate"}},
        {},
        ["spec", "+ strategy: {type: Recreate}"],
    ),
    "containers in another order, and a number": (
        {"containers": [container("proxy", "1"), container("app", "4")]},
        {"containers": [container("proxy", "1"), container("app", "2")]},
        {"containers": [container("app", 4), container("proxy", "1")]},
        ["spec.containers[app].resources.requests", "- cpu: 4", '+ cpu: "2"'],
    ),
    "a request that is only a default": (
        {"containers": [container("app", "4")]},
        {"containers": [container("app", "2")]},
        {"containers": [container("app")]},
        ["spec.containers[app]", '+ resources: {requests: {cpu: "2"}}'],
    ),
    "a field that may be secret": (
        {"initContainers": [container("setup")]},
        {},
        {"initContainers": [container("setup", args=["--password=hunter2"])]},
        ["spec", "- initContainers: [{name: setup}]"],
    ),
    "nothing to remove": ({"nodeSelector": {"pool": "a"}}, {}, {}, ["spec"]),
}


@pytest.mark.parametrize("name", CASES)
def test_a_change_of_the_copy_is_shown_as_one_of_the_manifest(name):
    before, after, written, expected = CASES[name]
    of_copy = object_diff("Deployment web", ObjectChange(WEB, before, after, "spec"))

    diff = diff_of_manifest(of_copy, {WEB: {"spec": written}})

    assert [diff.path, *diff.lines] == expected


def test_a_diff_stays_as_it_is_without_a_manifest():
    diff = object_diff("Deployment web", ObjectChange(WEB, {"replicas": 1}, {"replicas": 2}))

    assert diff_of_manifest(diff, {}).lines == ("- replicas: 1", "+ replicas: 2")


def diffs_in(value):
    if isinstance(value, dict):
        yield from value.get("diffs", ())
        value = list(value.values())
    if isinstance(value, list):
        for child in value:
            yield from diffs_in(child)


@pytest.mark.parametrize("command", ["try", "check", "simulate-upgrade"])
@pytest.mark.parametrize(
    ("name", "expected"),
    [
        (
            "lost-toleration.deployment",
            ["+ tolerations:", "+ - {key: dedicated, value: apps, effect: NoSchedule}"],
        ),
        (
            "own-port.deployment",
            ["+ strategy: {rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}"],
        ),
    ],
)
def test_each_command_that_has_the_manifest_shows_its_diff(command, name, expected, tmp_path):
    cell = cell_named(name)
    manifests = list(yaml.safe_load_all(cell.manifest))
    assert not any("strategy" in manifest["spec"] for manifest in manifests)
    cluster = tmp_path / "before.json"
    cluster.write_text(json.dumps(cell.before))
    file = tmp_path / "change.yaml"
    file.write_text(cell.manifest)
    arguments = {
        "try": [f"kubectl apply -f {file}"],
        "check": [str(file)],
        "simulate-upgrade": [cell.subject, "-n", cell.space, "--to", str(file)],
    }[command]

    answer = ask(command, *arguments, "-f", str(cluster), "--complete", "-o", "json")

    lines = [diff["lines"] for diff in diffs_in(json.loads(answer.out))]
    assert expected in lines
    assert not any("25%" in line for diff in lines for line in diff)
