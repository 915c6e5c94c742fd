"""Rollouts of pods that request an extended resource which a DeviceClass provides."""

import json

import pytest

from benchmarks.clusters.devices import slice_of
from benchmarks.clusters.objects import manifest, node, pod_spec, stored, workload, write_list
from kschedx.cli.main import run
from tests.lines import fix_sentences

GPU = "example.com/gpu"
EIGHT_GPUS = {
    "device class": [
        node(0),
        stored(manifest("DeviceClass", "gpu", {"extendedResourceName": GPU})),
        stored(manifest("ResourceSlice", "gpus", slice_of(0))),
    ],
    "device plugin": [node(0, **{GPU: "8"})],
}
OPTIONS = ["--complete", "--k8s-version", "1.36", "-o", "json"]


def model(replicas, strategy):
    """Return a Deployment whose pods need four GPUs each."""
    spec = pod_spec(100, requests={GPU: "4"})
    spec["containers"][0]["resources"]["limits"] = {GPU: "4"}
    return workload("Deployment", "model", spec, replicas=replicas, strategy={"type": strategy})


@pytest.mark.parametrize("source", EIGHT_GPUS)
@pytest.mark.parametrize(
    ("replicas", "strategy", "exit_code"),
    [(2, "Recreate", 0), (3, "Recreate", 1), (1, "RollingUpdate", 0), (3, "RollingUpdate", 1)],
)
def test_a_device_is_given_to_only_one_pod(source, replicas, strategy, exit_code, tmp_path):
    path = tmp_path / "cluster.json"
    write_list(path, [*EIGHT_GPUS[source], stored(model(replicas, strategy))])

    assert run(["simulate-upgrade", "deploy/model", "-f", str(path), *OPTIONS]) == exit_code


@pytest.mark.parametrize("strategy", ["Recreate", "RollingUpdate"])
@pytest.mark.parametrize("replicas", [1, 2, 3])
def test_check_finds_the_same_as_with_a_device_plugin(replicas, strategy, tmp_path, capsys):
    path, manifests, found = tmp_path / "cluster.json", tmp_path / "model.json", []
    write_list(manifests, [model(replicas, strategy)])
    for objects in EIGHT_GPUS.values():
        write_list(path, objects)
        run(["check", str(manifests), "-f", str(path), *OPTIONS])
        found.append([each["rule"] for each in json.loads(capsys.readouterr().out)["findings"]])

    assert found[0] == found[1]
    assert bool(found[0]) == (replicas + (strategy == "RollingUpdate") > 2)


@pytest.mark.parametrize("source", EIGHT_GPUS)
def test_a_new_node_has_the_devices_of_the_node_that_it_copies(source, tmp_path, capsys):
    path, manifests = tmp_path / "cluster.json", tmp_path / "model.json"
    write_list(manifests, [model(4, "Recreate")])
    write_list(path, EIGHT_GPUS[source])

    run(["check", str(manifests), "-f", str(path), *OPTIONS])

    (finding,) = json.loads(capsys.readouterr().out)["findings"]
    assert fix_sentences(finding["fixes"][0])[0].startswith("Add a node like ")
    assert finding["fixes"][0]["placedCount"] == 2
    assert finding["field"]["path"].endswith(GPU)
