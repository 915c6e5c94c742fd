"""Answers follow what operators, drivers and deploy tools really do, also from a saved snapshot."""

import json
from pathlib import Path
from typing import Any

import pytest

from kschedx.model.api.convert import convert
from kschedx.model.snapshot.custom_resources import TYPES
from tests.model.ecosystem.products import CASES, items_of
from tests.questions import ask

pytestmark = pytest.mark.usefixtures("any_definition")

OVERRIDE = "spec.override.statefulSet.spec.template.spec"


@pytest.fixture(params=["file", "snapshot"])
def report(request: pytest.FixtureRequest, tmp_path: Path) -> Any:
    def report(cluster: str | list[Any], *command: str, manifests: Any = None) -> Any:
        path, new = tmp_path / "cluster.json", tmp_path / "new.json"
        items = items_of(cluster) if isinstance(cluster, str) else cluster
        for file, objects in ((path, items), (new, manifests)):
            file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        if request.param == "snapshot":
            ask("snapshot", str(tmp_path / "saved.json"), "-f", str(path), "--complete")
            path = tmp_path / "saved.json"
        command += (str(new),) if manifests else ()
        return json.loads(ask(*command, "-f", str(path), "--complete", "-o", "json").out)

    return report


EXPLAINED = {
    "eks-auto-mode": ("web", "has declined", "would add"),
    "ca-135-limit": ("web", "Raise the cluster-wide limit", "quota of the cloud"),
    "acr-tag-missing": ("web", '"phrase": "not found"', "denies"),
    "image-named-quota": ("web", '"phrase": "not found"', "limits the pulls"),
    "csi-secret": ("web", '"name": "rook-ceph/rook-csi-rbd-node"', "of namespace app"),
    "azure-cns": ("web", '"no-ip-address"', "fails to connect"),
    "gce-rate": ("web", "Read the provisioner's log", "Add capacity"),
    "rbd-in-use": ("web", "is still being used", "whole error message"),
    "nvdp-nfd": ("train", "nvdp-nvidia-device-plugin", "feature-discovery"),
    "efa": ("train", '"plugin": "nvidia/aws-efa', "Install"),
    "efa-podeni": ("train", '"similar": ""', "correct-value"),
    "cnpg-initdb": ("pg-1-initdb-x7k2p", "delete Job pg-1-initdb", "its claims"),
    "cnpg-join": ("pg-3-join-abcde", "Job pg-3-join must be deleted", "recreate the Cluster"),
    "cnpg-buffers": ("pg-1", "shared_buffers", "kubectl patch"),
    "kueue-sts": ("db-0", "Kueue refuses", "kubectl set"),
    "strimzi-rack-1": ("ev-b-0", "spec.kafka.rack.topologyKey", "is not in Kafka"),
    "eck-zones": ("logs-es-d-0", "spec.nodeSets[d].zoneAwareness.zones", "podTemplate"),
    "rabbit-override-tolerations": ("mq-server-0", "/spec/tolerations/-", '"spec":{"tol'),
    "prometheus-containers": ("prometheus-main-0", "/spec/containers/0/res", "spec.resources"),
    "zalando-default-toleration": ("pg-0", '[{\\"key\\":\\"postgres\\"', '[{\\"key\\":\\"spot'),
}
"""For each cluster: the pod, something that the answer has, and something that it must not have."""


@pytest.mark.parametrize("name", EXPLAINED)
def test_why_follows_the_product(report: Any, name: str) -> None:
    pod, right, wrong = EXPLAINED[name]
    text = json.dumps(report(name, "why", f"app/{pod}"))
    assert right in text
    assert wrong not in text


def test_new_job_of_an_operator_is_simulated_with_the_present_settings(report: Any) -> None:
    smaller = changed("cnpg-initdb", "Cluster", resources={"requests": {"cpu": "100m"}})
    others = [item for item in items_of("cnpg-initdb") if item["kind"] != "Cluster"]

    (answer,) = report([*others, *smaller], "why", "app/pg-1-initdb-x7k2p")["explanations"]

    fix = answer["fixes"]["items"][0]
    assert [step["code"] for step in fix["steps"]] == ["recreate-job"]
    assert (fix["outcome"]["placed"], fix["outcome"]["reachesGoal"]) == (1, True)


CHECKED = {
    "rabbit-override-resources": [f"{OVERRIDE}.containers[0].resources.requests.memory"],
    "rabbit-override-tolerations-check": [f"{OVERRIDE}.tolerations"],
    "prometheus-containers-check": [],
    "strimzi-rack-check": ["spec.kafka.rack.topologyKey"],
    "eck-zones-check": ["spec.nodeSets[0].zoneAwareness.zones"],
    "kueue-sts-check": ["spec.replicas", "spec.template.spec.containers"],
    "flux-if-not-present": [],
}


@pytest.mark.parametrize("name", CHECKED)
def test_check_finds_the_fields_at_fault(report: Any, name: str) -> None:
    findings = report(name, "check", manifests=items_of(f"{name}-manifest"))["findings"]
    assert [finding["field"]["path"] for finding in findings] == CHECKED[name]


def changed(name: str, kind: str, **spec: Any) -> list[Any]:
    return [item | {"spec": item["spec"] | spec} for item in items_of(name) if item["kind"] == kind]


@pytest.mark.parametrize(("memory", "rules"), [("7Gi", ["immutable-field"]), ("0", [])])
def test_check_refuses_memory_below_shared_buffers(
    report: Any, memory: str, rules: list[str]
) -> None:
    new = changed("cnpg-buffers", "Cluster", resources={"requests": {"memory": memory}})
    nodes = [item for item in items_of("cnpg-buffers") if item["kind"] in ("Node", "Namespace")]
    assert [
        finding["rule"] for finding in report(nodes, "check", manifests=new)["findings"]
    ] == rules


@pytest.mark.parametrize(("keys", "fails"), [("spot", True), ("spot postgres", False)])
def test_tolerations_of_zalando_replace_the_default(report: Any, keys: str, fails: bool) -> None:
    items = items_of("zalando-default-toleration")
    for node in (item for item in items if item["kind"] == "Node"):
        node["spec"]["taints"] = [{"key": k, "effect": "NoSchedule"} for k in ("spot", "postgres")]
    tolerations = [{"key": key, "operator": "Exists"} for key in keys.split()]
    new = changed("zalando-default-toleration", "postgresql", tolerations=tolerations)
    findings = report(items, "check", manifests=new)["findings"]
    (finding,) = (entry for entry in findings if entry["severity"] == "error")
    # With the right tolerations, it is enough to delete the pod that is Pending already.
    assert ('"recreate-pods"' not in json.dumps(finding)) == fails


def test_nodes_without_a_zone_can_be_labelled_for_a_rack(report: Any) -> None:
    (answer,) = report("strimzi-rack-1", "why", "app/ev-b-0")["explanations"]
    assert "Give each node the label topology.kubernetes.io/zone" in json.dumps(answer["fixes"])


def test_budget_by_role_waits_for_health(report: Any) -> None:
    assert report("eck-role-budget", "simulate-drain", "n0")["outcome"] == "at-risk"


def test_release_of_flux_is_named_after_its_target_namespace() -> None:
    files = (str(CASES / f"flux-release-name{end}.json") for end in ("-manifest", ""))
    answer = ask("check", next(files), "-f", next(files), "--disable", "not-rendered")
    assert "helm template logs-loki " in answer.err


@pytest.mark.parametrize(
    ("group", "kind", "metadata"),
    [
        (
            "rabbitmq.com",
            "RabbitmqCluster",
            {"labels": {"rabbitmq.com/pauseReconciliation": "true"}},
        ),
        (
            "postgresql.cnpg.io",
            "Cluster",
            {"annotations": {"cnpg.io/reconciliationLoop": "disabled"}},
        ),
        (
            "elasticsearch.k8s.elastic.co",
            "Elasticsearch",
            {"annotations": {"common.k8s.elastic.co/pause": "true"}},
        ),
    ],
)
def test_mark_pauses_the_resource(group: str, kind: str, metadata: Any) -> None:
    assert convert({"metadata": metadata}, TYPES[group, kind]).pause_clause
