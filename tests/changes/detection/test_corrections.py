"""Which part of a script is blamed, and what the first option makes of it."""

import json

import pytest

from kschedx.base.nested_values import with_field
from tests.changes.detection.mistakes import CONTAINER, POD, cluster, deployment
from tests.questions import ask

SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
}
LABEL_PODS = (
    """kubectl patch deploy/web -p '{"spec":{"template":{"metadata":{"labels":{"a":"b"}}}}}'"""
)
SELECT_LABEL = """kubectl patch service/web -p '{"spec":{"selector":{"a":"b"}}}'"""


@pytest.fixture
def tried(tmp_path):
    def report(*lines, objects=None):
        file = tmp_path / "cluster.json"
        items = objects or [*cluster(), SERVICE]
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        words = "try", "-f", str(file), "--complete", "-n", "shop", "-o", "json"
        return json.loads(ask(*words, "\n".join(lines)).out)

    return report


def test_a_misspelt_label_of_nodes_is_corrected(tried):
    report = tried("kubectl label node n1 n2 pool=aplications --overwrite")

    assert report["blamed"][0]["field"] == "metadata.labels.pool"
    assert "back to applications" in report["fixes"][0]["message"]


def applied(tmp_path, *items):
    file = tmp_path / "manifests.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return f"kubectl apply -f {file}"


def test_a_missing_storage_class_is_corrected_before_it_is_created(tried, tmp_path):
    gp3 = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "gp3"}}
    gp3 |= {"provisioner": "a.b/share", "volumeBindingMode": "WaitForFirstConsumer"}
    spec = {"storageClassName": "standard", "accessModes": ["ReadWriteMany"]}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "cache"}}
    claim["spec"] = spec | {"resources": {"requests": {"storage": "1Gi"}}}
    web = deployment()
    volume = {"name": "cache", "persistentVolumeClaim": {"claimName": "cache"}}
    web["spec"]["template"]["spec"]["volumes"].append(volume)

    report = tried(applied(tmp_path, claim, web), objects=[*cluster(), gp3])

    assert "storageClassName to gp3" in report["fixes"][0]["message"]


def test_a_rule_that_the_change_adds_is_edited_in_the_manifest(tried, tmp_path):
    term = {"topologyKey": "host", "labelSelector": {"matchLabels": {"app": "web"}}}
    path = (*POD, "affinity", "podAntiAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    objects = cluster()
    for node in objects[:2]:
        node["metadata"]["labels"]["host"] = node["metadata"]["name"]

    report = tried(applied(tmp_path, with_field(deployment(), path, [term])), objects=objects)

    (fix,) = (each for each in report["fixes"] if "matchLabelKeys" in each["action"])
    assert "+   matchLabelKeys: [pod-template-hash]" in fix["diffs"][0]["lines"]
    assert "not in the template" not in json.dumps(fix)


def test_an_option_names_each_line_that_it_leaves_out(tried):
    report = tried(
        "kubectl delete secret auth",
        "kubectl create secret generic auth --from-literal=tokn=x",
        "kubectl rollout restart deploy/web",
    )

    assert [part["message"].split()[0] for part in report["blamed"]] == ["deletes", "writes"]
    assert "leave out the write of Secret shop/auth" in report["fixes"][0]["message"]


def test_an_image_is_not_blamed_if_a_restart_is_stuck_too(tried):
    requests = (*POD, *CONTAINER, "resources", "requests", "cpu")
    objects = json.loads(json.dumps(cluster()).replace('"100m"', '"3"'))
    assert with_field(deployment(), requests, "3")["spec"] in [o.get("spec") for o in objects]

    report = tried("kubectl set image deploy/web web=web:2", objects=objects)

    assert (report["assessment"]["verdict"], report["blamed"]) == ("stuck", [])


@pytest.mark.parametrize(
    ("between", "doubts"), [("", ["traffic"]), ("kubectl rollout status deploy/web", [])]
)
def test_a_selector_must_wait_for_its_pods(tried, between, doubts):
    report = tried(LABEL_PODS, between, SELECT_LABEL)

    assert [each["code"] for each in report["assessment"]["doubts"]] == doubts


def test_a_wrong_unit_is_corrected_in_the_request_too(tried):
    report = tried("kubectl set resources deploy/web --requests=memory=512m --limits=memory=512m")

    assert "write 512Mi instead of 512m in 2 fields" in report["fixes"][0]["message"]


@pytest.mark.parametrize(("second", "fixes"), [(81, ["http", "admin"]), (80, ["http"])])
def test_check_reuses_no_correction_that_leaves_a_refusal(tmp_path, second, fixes):
    old = json.dumps(deployment()).replace(": 81", f': {second}, "protocol": "UDP"')
    new = old.replace('"name": "http"', '"name": "much-too-long-port-one"')
    (tmp_path / "old.json").write_text(old)
    (tmp_path / "new.json").write_text(new.replace('"admin"', '"much-too-long-port-two"'))

    words = str(tmp_path / "new.json"), f"--base={tmp_path / 'old.json'}", "--no-cluster"
    findings = json.loads(ask("check", *words, "-o", "json").out)["findings"]

    messages = [fix["message"] for each in findings[:2] for fix in each["fixes"][:1]]
    assert [each.partition(" back to ")[2].split()[0] for each in messages] == fixes


def test_a_misspelt_field_of_the_pod_spec_is_corrected_where_it_is(tried, tmp_path):
    web = with_field(deployment(), (*POD, "hostnetwork"), False)

    message = tried(applied(tmp_path, web))["fixes"][0]["message"]

    assert "hostNetwork instead of hostnetwork in spec.template.spec of Deployment" in message
