"""A verdict names the largest thing that goes, and says what else the change does."""

import json
import re
from pathlib import Path

import pytest
import yaml

from tests.changes.detection.workloads import running, workload
from tests.questions import ask
from tests.screens import flat


def named(kind, name, version="v1", spec=None, **metadata):
    item = {"apiVersion": version, "kind": kind, "metadata": {"name": name, **metadata}}
    return item | ({"spec": spec} if spec else {})


def namespace(name):
    last = json.dumps(named("Namespace", name, labels={"team": "a"}))
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": last}
    return named("Namespace", name, labels={"team": "a"}, annotations=annotations)


def stateful_set(name, replicas=3, cpu="1", **container):
    return workload(
        "StatefulSet", name, replicas, {"resources": {"requests": {"cpu": cpu}}, **container}
    )


DB, WEB = running(stateful_set("db")), running(stateful_set("web"))[1:]
APP, SPARE = namespace("app"), namespace("spare")
GOES = "Namespace app would be deleted, with 1 StatefulSet, 3 pods and all else in it"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def file(name, *objects):
    Path(name).write_text(yaml.safe_dump_all(objects))
    return name


def tried(objects, script, *options):
    cluster = file("cluster.yaml", *objects)
    code, out, err = ask("try", "-f", cluster, "-n", "app", "--complete", *options, script)
    return code, flat(out or err)


def checked(objects, dropped, *options):
    new, old = file("new.yaml", DB[1]), file("old.yaml", DB[1], dropped)
    return flat(
        ask("check", new, "--base", old, "-f", file("cluster.yaml", *objects), *options).out
    )


def test_a_namespace_that_kubectl_prunes_is_unsafe_until_it_is_accepted():
    script = f"kubectl apply -f {file('new.yaml', SPARE)} --prune -l team=a"
    question = [*DB, APP, SPARE], script, "--fail-on=unsafe"

    code, out = tried(*question)

    assert out.startswith(f"Unsafe: {GOES}.")
    assert "Apply without --prune, or add Namespace app to the manifests" in out
    assert (code, tried(*question, "--accept=data-loss=namespace/app")[0]) == (1, 0)


@pytest.mark.parametrize("namespaces", [[APP], []], ids=["read", "unread"])
def test_a_namespace_that_check_prunes_is_unsafe(namespaces):
    out = checked([*DB, *namespaces], APP, "--prune")

    assert "Unsafe: " in out
    assert (GOES if namespaces else GOES.replace("would", "may")) in out
    assert "Keep Namespace app in the manifests" in out


@pytest.mark.parametrize(("name", "option"), [("app", "--no-prune"), ("default", "--prune")])
def test_a_dropped_namespace_that_stays_is_ok(name, option):
    assert checked([*DB, APP, namespace("default")], namespace(name), option).startswith("OK")


@pytest.mark.parametrize("accepted", ["removed", "removed=sts/app/db"])
def test_a_named_namespace_comes_first_and_is_accepted_with_its_workloads(accepted):
    code, out = tried([*DB, APP], "kubectl delete ns app", "--fail-on=risk", "--accept", accepted)

    assert out.startswith(f"Caution: {GOES}.")
    assert (code, out.count(GOES)) == (0, 1)


def test_a_named_namespace_without_workloads_calls_for_caution():
    asked = [*DB, APP, SPARE], "kubectl delete ns spare", "--fail-on=risk"

    code, out = tried(*asked)

    assert code == 1
    assert out.startswith("Caution: Namespace spare would be deleted, with everything in it")
    assert tried(*asked, "--accept=removed=ns/spare")[0] == 0


@pytest.mark.parametrize(("image", "rolls"), [("x:2", True), ("x:1", False)])
def test_a_refusal_says_what_the_apply_still_changes(image, rolls):
    new = file("new.yaml", stateful_set("db", -1), stateful_set("web", image=image))

    _, out = tried([*DB, *WEB], f"kubectl apply -f {new}")

    assert out.startswith("Refused")
    assert ("the command still" in out) == ("still rolls out StatefulSet app/web" in out) == rolls


@pytest.mark.parametrize("count", [2, 4])
def test_scaling_is_not_called_a_rollout(count):
    _, out = tried([*DB, *WEB], f"kubectl scale sts db web --replicas={count}")

    assert "rolls out" not in out
    assert f"StatefulSet app/db with {count} of {count} pods Ready" in out


@pytest.mark.parametrize(
    ("finalizer", "is_doubt"),
    [("service.kubernetes.io/load-balancer-cleanup", False), ("example.com/hold", True)],
)
def test_only_an_unknown_finalizer_may_keep_a_service(finalizer, is_doubt):
    service = named(
        "Service", "lb", spec={"selector": {"app": "db"}}, namespace="app", finalizers=[finalizer]
    )

    assert ("may keep it" in tried([*DB, service], "kubectl delete svc lb")[1]) == is_doubt


@pytest.mark.parametrize(
    ("maximum", "said"),
    [
        (8, "8 pods of StatefulSet app/db would fit."),
        (9, "StatefulSet app/db would get only 8 of 9 pods."),
        (9000, "at the new maximum is not checked."),
    ],
)
def test_an_ok_says_whether_a_raised_maximum_fits(maximum, said):
    target = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"}
    spec = {"scaleTargetRef": target, "maxReplicas": 4}
    scaler = named("HorizontalPodAutoscaler", "db", "autoscaling/v2", spec, namespace="app")
    patch = json.dumps({"spec": {"maxReplicas": maximum}})

    _, out = tried([*DB, scaler], f"kubectl patch hpa db -p '{patch}'")

    assert out.startswith("OK")
    assert said in out


def test_the_workload_of_an_operator_does_not_take_its_own_room():
    item = stateful_set("db", 4, cpu="2")
    owner = {"apiVersion": "example.com/v1", "kind": "Broker", "name": "db", "controller": True}
    item["metadata"]["ownerReferences"] = [owner | {"uid": "1"}]

    _, out = tried(running(item), "kubectl set image sts/db c=x:2")

    assert out.startswith("Caution")
    assert "does not exist yet" not in " ".join(out.split())
    assert tried(running(item), "kubectl rollout restart sts/db")[1].startswith("OK")


def test_the_control_plane_is_not_counted_among_workers_with_room():
    item = stateful_set("db", 4, cpu="2")
    item["spec"]["template"]["spec"]["nodeSelector"] = {"disk": "ssd"}
    node, *objects = running(item)
    taint = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}
    nodes = [
        node | named("Node", "n", labels={"disk": "ssd"}),
        node | named("Node", "worker"),
        node | named("Node", "head", spec={"taints": [taint]}),
    ]

    _, out = tried([*nodes, *objects], "kubectl scale sts db --replicas=5")

    assert "worker has room, but" in out


@pytest.mark.parametrize(
    ("place", "said"),
    [("app", "the command still writes ConfigMap app/new"), ("typo", "o Namespace typo for")],
)
def test_a_refused_apply_accounts_for_a_config_map(place, said):
    new = file("new.yaml", named("ConfigMap", "new", namespace=place), stateful_set("db", -1))
    # An input without any CronJob may lack one that needs a key of the ConfigMap.
    job = {"spec": {"template": workload()["spec"]["template"]}}
    cron = {"schedule": "@daily", "jobTemplate": job}
    cluster = file("cluster.yaml", *DB, APP, named("CronJob", "x", "batch/v1", cron))

    out = flat(ask("try", "-f", cluster, f"kubectl apply -f {new}").out)

    assert said in out
    assert "were read" not in out


@pytest.mark.parametrize(
    ("edit", "loses"),
    [
        ("--all v-", True),
        ("--all v=2 --overwrite", True),
        ("db-2 v-", False),
        ("--all w=1", False),
        ("--all app-", False),
    ],
)
def test_a_service_loses_its_endpoints_if_all_pods_lose_its_label(edit, loses):
    node, item, *pods = running(stateful_set("db"))
    for pod in pods:
        pod["metadata"]["labels"]["v"] = "1"
    service = named("Service", "db", spec={"selector": {"app": "db", "v": "1"}}, namespace="app")

    _, out = tried([node, item, *pods, service], f"kubectl label pod {edit}")

    assert out.startswith("Unsafe: Service app/db would lose" if loses else ("OK", "Not checked"))
    assert not re.search(r"\b[Ss]et (spec\.)?selector", out)


@pytest.mark.parametrize(("image", "rolls"), [("x:2", True), ("x:1", False)])
def test_without_a_cluster_a_rollout_behind_a_selected_hash_is_a_doubt(image, rolls):
    selector = {"app": "x", "pod-template-hash": "5d8f7"}
    service = named(
        "Service", "x", spec={"selector": selector, "ports": [{"port": 80}]}, namespace="app"
    )
    old = file("old.yaml", service, workload())
    new = file("new.yaml", service, workload(replicas=5, container={"image": image}))

    out = flat(ask("check", new, "--base", old, "--no-cluster").out)

    assert ("it selects by pod-template-hash" in out, out.startswith("OK")) == (rolls, not rolls)


def test_without_a_cluster_a_namespace_holds_only_the_claims_of_the_manifests():
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = named("PersistentVolumeClaim", "data", spec=spec, namespace="app")
    item = workload(volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "assumed"}}])
    old, new = file("old.yaml", APP, claim, item), file("new.yaml", claim, item)

    out = flat(ask("check", new, "--base", old, "--no-cluster", "--prune").out)

    assert "with 1 Deployment, 1 claim and all else" in out


def test_a_restart_warns_of_the_data_of_a_claim_that_is_being_deleted():
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    node, _, pod = running(workload("StatefulSet", "db", 1, volumes=volumes))
    deleted = {"deletionTimestamp": "2026-01-01T00:00:00Z"}
    claim = named("PersistentVolumeClaim", "data", spec={"volumeName": "pv"}, namespace="app")
    claim["metadata"] |= deleted | {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    volume = named("PersistentVolume", "pv", spec={"persistentVolumeReclaimPolicy": "Delete"})
    # A Deployment's new pod exists before its old one is gone.
    item = workload("Deployment", "db", 1, volumes=volumes)
    item["spec"]["strategy"] = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    replica_set = workload("ReplicaSet", "db-1", 1, volumes=volumes)
    owner = {"apiVersion": "apps/v1", "controller": True}
    replica_set["metadata"]["ownerReferences"] = [owner | {"kind": "Deployment", "name": "db"}]
    pod["metadata"]["ownerReferences"] = [owner | {"kind": "ReplicaSet", "name": "db-1"}]

    objects = [node, item, replica_set, pod, claim, volume]
    _, out = tried(objects, "kubectl rollout restart deploy/db")

    assert "the data is lost" in out
    assert "Retain" in out
