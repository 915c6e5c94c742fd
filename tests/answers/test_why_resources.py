"""`why` for the custom resource of an operator."""

import json

import pytest

from tests.questions import ask
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import node, pod
from tests.replay.simulate.operators import owned, resource

CLUSTER = [
    node("a", "8"),
    *operators.cloudnative_pg("pg", "3", "a", "a", ""),
    *operators.strimzi("k", "100m", "a", "a"),
    *operators.prometheus("k8s", "9", ""),
    *operators.zalando("acid", "100m", "a"),
    *operators.unlisted("books", "9", ""),
    *operators.cloudnative_pg("twice", "100m", "a"),
    owned(pod("machine", "100m", on="a"), "cluster.x-k8s.io/v1beta1", "Cluster", "twice"),
    resource("postgresql.cnpg.io/v1", "Cluster", "empty", instances=2),
]
PENDING = "Cluster default/pg has 1 Pending pod: "
ANSWERS = {
    "cluster/pg": PENDING,
    "clusters/default/pg": PENDING,
    "clusters.postgresql.cnpg.io/pg": PENDING,
    "Cluster.v1.postgresql.cnpg.io/pg": PENDING,
    "kafka/k": "Kafka default/k has no Pending pod: all its 2 pods run.",
    "knp/brokers": "KafkaNodePool default/brokers has no Pending pod",
    "strimzipodset/k-brokers": "StrimziPodSet default/k-brokers has no Pending pod",
    "prometheuses/k8s": "Prometheus default/k8s has 1 Pending pod",
    "postgresql/acid": "postgresql default/acid has no Pending pod: its only pod runs.",
    "ledger/books": "Ledger default/books has 1 Pending pod",
    "cluster.cluster.x-k8s.io/twice": "Cluster default/twice has no Pending pod",
    "cluster/empty": "Cluster default/empty lacks 2 of its 2 pods",
}
ERRORS = {
    "cluster/twice": "choose one: cluster.cluster.x-k8s.io/default/twice",
    "cluster/pgg": "did you mean cluster/default/pg?",
    "ledger/other": "no pod belongs to Ledger other, and the resource itself was not read",
}


@pytest.fixture
def file(tmp_path):
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": CLUSTER}))
    return str(path)


@pytest.mark.parametrize(("target", "headline"), ANSWERS.items())
def test_the_pods_of_a_resource_are_explained(file, target, headline):
    assert json.loads(ask("why", target, "-f", file, "-o", "json").out)["message"].startswith(
        headline
    )


@pytest.mark.parametrize(("target", "text"), ERRORS.items())
def test_a_name_that_matches_none_or_several_is_an_error(file, target, text):
    answer = ask("why", target, "-f", file)

    assert answer.code > 1
    assert text in answer.err


def test_a_redacted_snapshot_still_links_pods_to_their_resources(file, tmp_path):
    redacted = tmp_path / "redacted.json"
    assert ask("snapshot", str(redacted), "--redact", "-f", file).code == 0
    pods = [item for item in json.loads(redacted.read_text())["items"] if item["kind"] == "Pod"]
    (name,) = {
        member["metadata"].get("labels", {}).get("strimzi.io/cluster") for member in pods
    } - {None}

    assert name != "k"
    assert "all its 2 pods run" in ask("why", f"kafka/{name}", "-f", str(redacted)).out
