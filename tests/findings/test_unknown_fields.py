"""A field that no known CRD of an operator defines is not checked, and its value is never shown."""

import copy
import json

import pytest

from kschedx.base.nested_values import value_at
from tests.findings.resources import NEW, NODES, postgres
from tests.replay.simulate import operators
from tests.replay.simulate.custom_workloads import leader_worker_set

pytestmark = pytest.mark.usefixtures("any_definition")

SECRET = "hunter2-hunter2"
RUNNING = [*NODES, postgres(), *operators.cloudnative_pg("x", "1", "a", "b", "c")]


def with_field(item, path, value=SECRET):
    item, (parent, _, name) = copy.deepcopy(item), path.rpartition(".")
    value_at(item, parent)[name] = value
    return item


def reasons(answer):
    assert SECRET not in answer.out
    findings = json.loads(answer.out)["findings"]
    return [
        (finding["rule"], finding["message"].partition(" is only partly checked: ")[2])
        for finding in findings
    ]


def unknown(path):
    return "not-checked", f"the effect of {path} is unknown to kschedx"


@pytest.mark.parametrize(
    ("kind", "path"),
    [
        *((kind, "spec.later") for kind in ("Cluster", "Prometheus", "Alertmanager", "postgresql")),
        *((kind, "spec.later") for kind in ("RabbitmqCluster", "KafkaNodePool", "RayJob")),
        ("Kafka", "spec.zookeeper"),
        ("Kafka", "spec.kafka.later"),
        ("Elasticsearch", "spec.nodeSets.1.later"),
        ("Elasticsearch", "spec.nodeSets.1.podTemplate.spec.later"),
        ("RayCluster", "spec.workerGroupSpecs.0.later"),
        ("RayCluster", "spec.workerGroupSpecs.0.template.spec.containers.0.later"),
        ("Elasticsearch", "spec.nodeSets.1.podTemplate.spec.containers.0.resource"),
        ("Cluster", "spec.resources.request"),
    ],
)
def test_new_resource_with_an_unknown_field_is_not_checked(run, kind, path):
    answer = run(NODES, [with_field(NEW[kind][0]("1"), path)], "-o", "json")

    assert reasons(answer) == [unknown(path.replace(".0", "").replace(".1", ""))]


def test_unknown_field_of_a_leader_worker_set_is_not_checked(run):
    item = with_field(leader_worker_set("1", ("a", "b"))[0], "spec.leaderWorkerTemplate.later")

    assert reasons(run(NODES, [item], "-o", "json")) == [unknown("spec.leaderWorkerTemplate.later")]


def test_field_of_the_crd_that_is_not_read_passes(found):
    assert found(RUNNING, [postgres(storage={"size": "1Gi", "resizeInUseVolumes": True})]) == []


@pytest.mark.parametrize(
    ("kind", "spec", "path"),
    [
        ("Cluster", {"storage": {"size": "1Gi", "later": SECRET}}, "storage.later"),
        ("Prometheus", {"tolerations": [{"key": "a", "later": SECRET}]}, "tolerations.later"),
        ("postgresql", {"sidecars": [{"name": "a", "later": SECRET}]}, "sidecars.later"),
        ("Cluster", {"postgresql": {"parameters": {SECRET: "1"}}}, ""),
        ("postgresql", {"users": {SECRET: []}}, ""),
    ],
)
def test_names_are_tested_at_every_depth_but_not_the_keys_of_maps(run, kind, spec, path):
    item = NEW[kind][0]("1")

    answer = run(NODES, [item | {"spec": item["spec"] | spec}], "-o", "json")

    assert reasons(answer) == ([unknown(f"spec.{path}")] if path else [])


def test_field_that_is_indented_beside_the_spec_is_not_checked(run):
    answer = run(NODES, [postgres() | {"resources": {}, "status": {"later": 1}}], "-o", "json")

    assert reasons(answer) == [unknown("resources")]


def test_unknown_field_hides_no_error(found):
    assert [rule for rule, _ in found(NODES, [postgres("5", later=1)])] == [
        "unschedulable",
        "not-checked",
    ]


@pytest.mark.parametrize(
    ("before", "after", "is_reported"),
    [(None, SECRET, True), ("a", SECRET, True), (SECRET, None, True), (SECRET, SECRET, False)],
)
def test_with_a_base_only_a_change_of_the_field_is_reported(run, before, after, is_reported):
    answer = run(RUNNING, [postgres(later=after)], "-o", "json", base=[postgres(later=before)])

    assert reasons(answer) == ([unknown("spec.later")] if is_reported else [])


def test_upgrade_to_a_manifest_with_an_unknown_field_is_not_checked(run):
    command = ("simulate-upgrade", "cluster/x", "--to")
    outcomes = [
        json.loads(run(RUNNING, [postgres("2", **more)], "-o", "json", command=command).out)[
            "outcome"
        ]
        for more in ({}, {"later": 1})
    ]

    assert outcomes == ["completes", "not-checked"]
