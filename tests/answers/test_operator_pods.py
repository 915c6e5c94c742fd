"""Operators' pods as clusters have them: with sidecars, init containers and volumes in zones."""

import json
import re

import pytest

from tests.answers.operator_clusters import NODES, ZONE, specs, with_additions
from tests.lines import fix_sentences
from tests.questions import ask
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import pod
from tests.replay.simulate.operators import ECK, cloudnative_pg, resource


@pytest.fixture
def say(tmp_path):
    def say(items, *arguments):
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"kind": "List", "items": [*NODES, *items]}))
        answer = ask(*arguments, "-f", str(path), "--complete")
        return " ".join((answer.out + answer.err).split())

    return say


def test_a_change_without_a_container_means_the_main_one(say):
    items = with_additions(operators.zalando("z", "1", "a", "b"), "postgres")

    text = say(items, "simulate-upgrade", "pg/z", "--requests", "cpu=2", "--details")

    assert "cpu request of postgres 1 -> 2" in text


def test_an_unlisted_operators_container_must_be_named(say):
    items = with_additions(operators.unlisted("l", "1", "a"), "db")

    assert "has several containers" in say(items, "simulate-upgrade", "ledger/l", "--image", "db:2")


def test_init_containers_follow_a_main_container_that_is_not_the_first(say):
    items = with_additions(operators.cloudnative_pg("pg", "9", ""), "postgres")

    assert "would complete" in say(items, "simulate-upgrade", "cluster/pg", "--requests", "cpu=1")


def test_a_lower_request_reaches_the_init_containers(say):
    items = with_additions(operators.eck("es", "5", ""), "elasticsearch")
    items[1]["metadata"]["labels"][f"{ECK}/statefulset-name"] = "es-es-data"

    text = say(items, "why", "es/es")

    assert "Lower the cpu request of container elasticsearch from 5000m to 3900m" in text
    assert "spec.nodeSets[data].podTemplate.spec.containers[elasticsearch].resources" in text


def test_a_fix_names_the_release_that_deploys_the_resource(say):
    item = resource("monitoring.coreos.com/v1", "Prometheus", "k8s")
    item["metadata"]["labels"] = {"app.kubernetes.io/managed-by": "Helm"}
    item["metadata"]["annotations"] = {
        "meta.helm.sh/release-name": "stack",
        "meta.helm.sh/release-namespace": "default",
    }

    text = say([item, *operators.prometheus("k8s", "5", "")], "why", "prom/k8s")

    assert re.search("In git .*Helm release stack.* Prometheus k8s", text)


def test_the_resources_version_stands_in_for_a_hidden_image_tag(say):
    items = operators.eck("es", "1", "a", "b", roles="master")
    items = with_additions(items, "elasticsearch", "image-1:tag-1")
    items.append(resource(f"{ECK}/v1", "Elasticsearch", "es", version="8.17.0"))

    text = say(items, "simulate-upgrade", "es/es", "--image", "image-1:9.0.0")

    assert "waits for no pod to be Ready" in text


def test_times_say_that_they_rest_on_a_long_grace_period(say):
    items = operators.rabbitmq("mq", "1", "a", "b")
    for spec in specs(items):
        spec["terminationGracePeriodSeconds"] = 604800
    command = ("simulate-upgrade", "rmq/mq", "--details")

    assert "its whole grace period of 7 days" in say(items, *command)
    assert "whole grace period" not in say(items, *command, "--stop-seconds", "20")


def volume_in(zone, claim):
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
    bound = {"pv.kubernetes.io/bind-completed": "yes"}
    return [
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": claim, "namespace": "default", "annotations": bound},
            "spec": {"volumeName": claim},
            "status": {"phase": "Bound"},
        },
        {
            "apiVersion": "v1",
            "kind": "PersistentVolume",
            "metadata": {"name": claim},
            "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}},
        },
    ]


def test_larger_pods_get_a_node_in_each_zone_of_their_volumes(say):
    stateful_set, *pods = items = operators.zalando("z", "1", "a", "b")
    stateful_set["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
    for each, name in zip(pods, "ab", strict=True):
        claim = f"data-{each['metadata']['name']}"
        each["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        items += [*volume_in(f"zone-{name}", claim), pod(f"other-{name}", "2", on=name)]

    text = say(items, "simulate-upgrade", "postgresql/z", "--requests", "cpu=3")

    assert re.search(r"2\. Or add 2 nodes [^.]* 1 in zone zone-a, 1 in zone zone-b", text)


def test_redaction_keeps_the_labels_of_operators(say, tmp_path):
    path = tmp_path / "redacted.json"
    say(operators.cloudnative_pg("shop", "1", "a", "b"), "snapshot", str(path), "--redact")

    pods = [item for item in json.loads(path.read_text())["items"] if item["kind"] == "Pod"]
    labels = [each["metadata"]["labels"] for each in pods]
    assert [label["cnpg.io/instanceRole"] for label in labels] == ["primary", "replica"]
    assert all(label["cnpg.io/cluster"] != "shop" for label in labels)


def test_no_duration_is_given_that_rests_on_a_long_grace_period(say):
    items = operators.rabbitmq("mq", "1", "a", "b")
    for spec in specs(items):
        spec["terminationGracePeriodSeconds"] = 604800
    command = ("simulate-upgrade", "rmq/mq", "--details")

    assert "it takes" not in say(items, *command)
    assert "it takes" in say(items, *command, "--stop-seconds", "20")


def annotated(item, key, value):
    item["metadata"]["annotations"] = {key: value}
    return item


def test_a_hibernated_cluster_is_said_to_be_so_also_after_redaction(say, tmp_path):
    item = resource("postgresql.cnpg.io/v1", "Cluster", "pg", instances=3)
    items = [annotated(item, "cnpg.io/hibernation", "on"), pod("other", "1", on="a")]
    path = tmp_path / "redacted.json"
    say(items, "snapshot", str(path), "--redact")

    assert "3 pods: it is hibernated (cnpg.io/hibernation: on)." in say(items, "why", "cluster/pg")
    saved = [
        saved_item["metadata"].get("annotations")
        for saved_item in json.loads(path.read_text())["items"]
    ]
    assert {"cnpg.io/hibernation": "on"} in saved


@pytest.mark.parametrize("target", ["cluster/pg", "cluster/default/pg", "pg"])
def test_upgrade_of_a_hibernated_cluster_says_that_it_has_no_pods(say, target):
    item = resource("postgresql.cnpg.io/v1", "Cluster", "pg", instances=3)
    items = [annotated(item, "cnpg.io/hibernation", "on"), *cloudnative_pg("other", "1", "a")]

    report = json.loads(say(items, "simulate-upgrade", target, "-o", "json"))

    assert report["outcome"] == "not-checked"
    assert re.search("Cluster default/pg.*hibernation: on.*no pods", report["message"])


PAUSED = {
    "prom/x": [
        resource("monitoring.coreos.com/v1", "Prometheus", "x", paused=True),
        *operators.prometheus("x", "1", "a"),
    ],
    "es/x": [
        annotated(
            resource(f"{ECK}/v1", "Elasticsearch", "x"), "eck.k8s.elastic.co/managed", "false"
        ),
        *operators.eck("x", "1", "a"),
    ],
    "elasticsearch/x": [
        annotated(
            resource(f"{ECK}/v1", "Elasticsearch", "x"),
            "eck.k8s.elastic.co/pause-orchestration",
            "true",
        ),
        *operators.eck("x", "1", "a"),
    ],
    "kafka/x": [
        annotated(
            resource("kafka.strimzi.io/v1", "Kafka", "x"), "strimzi.io/pause-reconciliation", "true"
        ),
        *operators.strimzi("x", "1", "a"),
    ],
}


@pytest.mark.parametrize("target", PAUSED)
def test_a_paused_resource_rolls_out_nothing(say, target):
    text = say(PAUSED[target], "simulate-upgrade", target, "--requests", "cpu=2")

    assert "would be held after 0 of 1 pod" in text
    assert "so changes are not rolled out" in say(PAUSED[target], "why", target)


def commands(say, items, target):
    """The commands of the fix that lowers a request."""
    fixes = json.loads(say(items, "why", target, "-o", "json", "-q"))["explanations"][0]["fixes"]
    fix = next(item for item in fixes["items"] if fix_sentences(item)[0].startswith("Lower"))
    return [step["command"] for step in fix["steps"] if step["command"]]


def test_a_fix_patches_the_resource_before_it_deletes_the_pod(say):
    items = with_additions(operators.zalando("z", "5", ""), "postgres")
    for spec in specs(items):
        del spec["initContainers"]
    item = resource("acid.zalan.do/v1", "postgresql", "z", resources={"requests": {"cpu": "5"}})

    assert commands(say, [item, *items], "postgresql/z") == [
        "kubectl patch postgresql.acid.zalan.do/z -n default --type=merge -p "
        """'{"spec":{"resources":{"requests":{"cpu":"3900m"}}}}'""",
        "kubectl delete pod -n default z-0",
    ]
    assert commands(say, items, "postgresql/z") == []
    delivered = annotated(item, "meta.helm.sh/release-name", "db")
    assert commands(say, [delivered, *items], "postgresql/z") == []


def test_a_patch_of_a_list_tests_the_names_of_its_items(say):
    items = with_additions(operators.eck("es", "5", ""), "elasticsearch")
    items[1]["metadata"]["labels"][f"{ECK}/statefulset-name"] = "es-es-data"
    data = {"name": "data", "count": 1, "podTemplate": {"spec": specs(items)[0]}}
    data = json.loads(json.dumps(data))
    del data["podTemplate"]["spec"]["initContainers"]
    item = resource(f"{ECK}/v1", "Elasticsearch", "es", nodeSets=[{"name": "master"}, data])

    patch = json.loads(commands(say, [item, *items], "es/es")[0].split("'")[1])

    main = "/spec/nodeSets/1/podTemplate/spec/containers/1"
    assert patch == [
        {"op": "test", "path": "/spec/nodeSets/1/name", "value": "data"},
        {"op": "test", "path": f"{main}/name", "value": "elasticsearch"},
        {"op": "replace", "path": f"{main}/resources/requests/cpu", "value": "3900m"},
    ]


def test_a_full_node_names_the_node_pool_that_fills_it(say):
    items = [*operators.strimzi("k", "3", "a", "b"), pod("new", "2")]

    assert re.search(r"Used by [^.]*KafkaNodePool brokers", say(items, "why", "new"))
