"""The commands and the kustomize patches of fixes that change custom resources."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.diagnosis.placement_rules import affinity
from tests.questions import ask
from tests.replay.simulate import operators
from tests.replay.simulate.argo_clusters import canary, rollout
from tests.replay.simulate.clusters import Raw, budget
from tests.replay.simulate.custom_workloads import advanced_set, clone_set
from tests.replay.simulate.drains import CNPG, answer, budget_over, pool, postgres
from tests.replay.simulate.operators import ECK, resource

FIVE = {"requests": {"cpu": "5"}}


def named(items: list[Raw], main: str) -> list[Raw]:
    for item in items:
        item["spec"].get("template", item)["spec"]["containers"][0]["name"] = main
    return items


def said(folder: Path, items: list[Raw], *arguments: str) -> str:
    path = folder / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": [*pool("aa"), *items]}))
    got = ask(*arguments, "-f", str(path), "--complete", "-q")
    return got.out + got.err


def patch_of(folder: Path, items: list[Raw], *arguments: str) -> tuple[Raw, Any]:
    """Return the target and the patch of the first fix."""
    lines = said(folder, items, *arguments, "--fix", "1", "-o", "yaml").splitlines()
    *target, patch = (line.strip().split(": ", 1) for line in lines if line.startswith("  "))
    return dict(target), json.loads(patch[1].strip("'"))


@pytest.mark.parametrize(
    "labels", [{}, {"kustomize.toolkit.fluxcd.io/name": "db"}], ids=["plain", "Flux"]
)
def test_kustomization_merges_the_change_into_the_resource(tmp_path: Path, labels: Raw) -> None:
    item = resource(CNPG, "Cluster", "pg", instances=1, resources=FIVE)
    item["metadata"]["labels"] = labels
    pods = named(operators.cloudnative_pg("pg", "5", ""), "postgres")

    target, patch = patch_of(tmp_path, [item, *pods], "why", "cluster/pg")

    assert target == {
        "group": "postgresql.cnpg.io",
        "kind": "Cluster",
        "name": "pg",
        "namespace": "default",
    }
    lower = {"resources": {"requests": {"cpu": "4"}}}
    assert patch == {"kind": "Cluster", "metadata": {"name": "pg"}, "spec": lower}


def test_kustomization_tests_the_items_of_a_list(tmp_path: Path) -> None:
    items = named(operators.eck("es", "5", ""), "elasticsearch")
    items[1]["metadata"]["labels"][f"{ECK}/statefulset-name"] = "es-es-data"
    data = {"name": "data", "count": 1, "resources": FIVE}
    items.append(resource(f"{ECK}/v1", "Elasticsearch", "es", nodeSets=[data]))

    assert patch_of(tmp_path, items, "why", "es/es")[1] == [
        {"op": "test", "path": "/spec/nodeSets/0/name", "value": "data"},
        {"op": "add", "path": "/spec/nodeSets/0/resources/requests/cpu", "value": "4"},
    ]


def test_resource_that_is_not_in_the_snapshot_gets_no_patch(tmp_path: Path) -> None:
    pods = named(operators.cloudnative_pg("pg", "5", ""), "postgres")

    text = said(tmp_path, pods, "why", "cluster/pg", "--fix", "1", "-o", "yaml")

    assert "has to be made in Cluster pg, and kschedx has no exact patch" in text


def test_kustomization_of_a_drain_adds_an_instance(tmp_path: Path) -> None:
    assert patch_of(tmp_path, postgres("n1"), "simulate-drain", "n1")[1]["spec"] == {"instances": 2}


def test_target_of_a_kustomization_has_the_group_apart_from_the_kind(tmp_path: Path) -> None:
    target, _ = patch_of(tmp_path, advanced_set("5", ""), "why", "asts/web")

    assert (target["group"], target["kind"]) == ("apps.kruise.io", "StatefulSet")


def test_patch_of_a_strategy_tests_the_api_version_of_the_clone_set(tmp_path: Path) -> None:
    _, patch = patch_of(tmp_path, clone_set("5", "", type="InPlaceOnly"), "why", "cloneset/web")

    assert patch[0] == {"op": "test", "path": "/apiVersion", "value": "apps.kruise.io/v1alpha1"}


@pytest.mark.parametrize("policy", ["InPlaceOnly", "InPlaceIfPossible"])
def test_fix_says_that_its_patch_changes_the_update_policy(tmp_path: Path, policy: str) -> None:
    text = said(tmp_path, clone_set("5", "", type=policy), "why", "cloneset/web")

    assert ("also changes InPlaceOnly" in " ".join(text.split())) == (policy == "InPlaceOnly")


@pytest.mark.parametrize(
    "items",
    [
        rollout(canary(), "1", "n1"),
        clone_set("1", "n1", maxSurge=1, maxUnavailable=0),
        advanced_set("1", "n1"),
    ],
    ids=["Rollout", "CloneSet", "StatefulSet"],
)
def test_drain_prints_no_kubectl_rollout_for_a_custom_kind(items: list[Raw]) -> None:
    got = answer([pool("aa"), items, budget("web", "web", minAvailable=1)], "simulate-drain n1")

    scale, loosen = got.commands
    assert "kubectl rollout" not in scale + loosen
    assert scale.endswith("'--for=jsonpath={.status.readyReplicas}=2' --timeout=10m")


def test_rabbitmq_is_not_scaled_down(tmp_path: Path) -> None:
    items = operators.rabbitmq("mq", "1", "n1", "n2", "")
    for item in items:
        item["spec"].get("template", item)["spec"] |= affinity("podAntiAffinity", "mq-server")

    report = json.loads(said(tmp_path, items, "why", "rmq/mq", "--all-fixes", "-o", "json"))

    fixes = report["explanations"][0]["fixes"]
    assert not any(fix["message"].startswith("scale") for fix in fixes["items"])
    assert any("refuses to scale down" in fix["harm"] for fix in fixes["avoid"])


def test_replica_of_rabbitmq_for_a_drain_is_said_to_stay() -> None:
    guard = budget_over("mq", {"app": "mq-server"}, minAvailable=1)

    got = answer([pool("aa"), operators.rabbitmq("mq", "1", "n1"), guard], "simulate-drain n1")

    (fix,) = (each for each in got.report["fixes"] if each["steps"][0]["code"] == "scale-up")
    (harm,) = (row["text"] for row in fix["rows"] if row["label"] == "Harm")
    assert "cannot be undone" in harm
    assert harm in got.text
