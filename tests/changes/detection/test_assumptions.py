"""What an assessment assumes, what it tests first, and what a plan of the change would show."""

import json

import pytest
import yaml

from tests.changes.detection.changes import Change
from tests.changes.detection.recordings import risks_of
from tests.changes.detection.workloads import running, workload
from tests.questions import ask
from tests.screens import flat

PROBE = {"readinessProbe": {"tcpSocket": {"port": 80}}}


@pytest.fixture
def tried(tmp_path):
    def tried(objects, *manifests, saved=False, command="try"):
        cluster, file = tmp_path / "cluster.yaml", tmp_path / "new.yaml"
        cluster.write_text(yaml.safe_dump_all(objects))
        file.write_text(yaml.safe_dump_all(manifests))
        if saved:
            assert (
                ask("snapshot", str(tmp_path / "s.json"), "-f", str(cluster), "--complete").code
                == 0
            )
            cluster = tmp_path / "s.json"
        change = f"kubectl apply -f {file}" if command == "try" else str(file)
        return json.loads(ask(command, "-f", str(cluster), "--complete", "-o", "json", change).out)

    return tried


@pytest.mark.parametrize(
    "strategy",
    [
        {"type": "Recreate"},
        {"rollingUpdate": {"maxUnavailable": 0, "maxSurge": 1}},
        {"rollingUpdate": {"maxUnavailable": 1, "maxSurge": 0}},
        {"rollingUpdate": {"maxUnavailable": "50%", "maxSurge": "50%"}},
        {"rollingUpdate": {"maxUnavailable": "100%", "maxSurge": 1}},
    ],
    ids=str,
)
def test_the_row_promises_the_pods_that_an_image_which_cannot_start_leaves(strategy):
    def report(image):
        container = {"name": "c", "image": image} | PROBE
        spec = {"template": {"spec": {"containers": [container]}}}
        spec["strategy"] = {"rollingUpdate": None} | strategy
        script = f"kubectl patch deploy web -n app -p '{json.dumps({'spec': spec})}'"
        return json.loads(Change(input=script).answer("-o", "json", "--no-fixes").out)

    (assumption,) = report("web:2")["assessment"]["assumptions"]
    kept = report("web:")["effects"][0]["after"]["min"]

    assert (f"and {kept} pod" if kept else "it stays down") in assumption["ifNot"]


def test_an_ok_takes_at_most_eight_lines():
    script = (
        "kubectl set image deploy/web -n app c=web:2\nkubectl scale deploy/web -n app --replicas=3"
    )

    out = Change(input=script).answer().out

    assert flat(out).startswith("OK: ")
    assert len(out.splitlines()) <= 8


@pytest.mark.parametrize("command", ["try", "check"])
@pytest.mark.parametrize(
    ("before", "after", "risks"), [(3, 3, set()), (3, 2, {"no-majority app/x"}), (2, 2, set())]
)
def test_a_rollout_of_a_smaller_set_loses_its_majority(tried, command, before, after, risks):
    new = workload("StatefulSet", replicas=after, container={"image": "x:2"})

    report = tried(running(workload("StatefulSet", replicas=before)), new, command=command)

    assert risks_of(report) == risks


@pytest.mark.parametrize("command", ["try", "check"])
def test_a_volume_that_is_no_claim_any_more_is_empty(tried, command):
    def version(**source):
        return workload("StatefulSet", replicas=2, volumes=[{"name": "data", **source}])

    modes = {"accessModes": ["ReadWriteMany"]}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Bound"}}
    claim |= {"metadata": {"name": "data", "namespace": "app"}, "spec": modes | {"volumeName": "v"}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v"}}
    volume["spec"] = modes | {"nfs": {"server": "nfs", "path": "/"}}
    cluster = [*running(version(persistentVolumeClaim={"claimName": "data"})), claim, volume]

    assert risks_of(tried(cluster, version(emptyDir={}), command=command)) == {"empty-claim app/x"}


@pytest.mark.parametrize("command", ["try", "check"])
@pytest.mark.parametrize(("replicas", "risks"), [(1, [("outage", False)]), (3, [])])
def test_a_rollout_that_a_snapshot_could_hide_is_simulated(tried, command, replicas, risks):
    item = workload("StatefulSet", replicas=replicas, container=PROBE)

    found = tried(running(item), item, saved=True, command=command)["assessment"]

    assert [(risk["code"], risk["isCertain"]) for risk in found["risks"]] == risks
    assert found["doubts"] == []


@pytest.mark.parametrize("command", ["try", "check"])
@pytest.mark.parametrize(
    ("container", "verdict"),
    [
        ({"envFrom": [{"secretRef": {"name": "other"}}]}, "not-checked"),
        ({"readinessProbe": {"tcpSocket": {"port": "http"}}}, "stuck"),
    ],
)
def test_a_snapshot_shows_a_new_reference_and_a_new_probe(tried, command, container, verdict):
    old, new = (workload("StatefulSet", replicas=3, container=each) for each in (PROBE, container))

    report = tried(running(old), new, saved=True, command=command)

    assert report["assessment"]["verdict"] == verdict


def test_check_only_warns_of_what_a_pipeline_may_fill_in(tried):
    root = {"securityContext": {"runAsNonRoot": True, "runAsUser": 0}}
    manifests = workload(container={"image": "${IMAGE}"}), workload(name="w", container=root)

    findings = tried(running(workload("StatefulSet", "z"))[:1], *manifests, command="check")[
        "findings"
    ]

    assert [
        (f["rule"], f["severity"], f["field"]["path"].rpartition(".")[2]) for f in findings
    ] == [
        ("never-starts", "error", "runAsUser"),
        ("never-starts", "warning", "image"),
    ]
