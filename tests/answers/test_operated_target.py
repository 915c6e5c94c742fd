"""simulate-upgrade finds an operator's custom resource by its pods."""

import pytest

from kschedx.answers.rollouts.upgrade_list import simulate_all
from kschedx.base.errors import KschedxError
from kschedx.input.redact.redact import Redaction
from kschedx.replay.simulate.named_pods import derive_operator_workloads
from tests.lines import story_lines, warning_lines
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import choice, cluster, deployment, node, options, pod
from tests.replay.simulate.operators import deleted, owned, resource, upgrade

TWO = ("n1", "n1")
OBJECTS = [
    node("n1", "64"),
    *operators.cloudnative_pg("pg", "1", *TWO),
    *operators.strimzi("k", "3", *TWO),
    *operators.strimzi("k", "1", "n1", pool="quorum", first=2, roles="controller"),
    *operators.eck("es", "1", *TWO),
    *operators.eck("es", "1", "n1", node_set="m", roles="master"),
    *operators.zalando("z", "1", *TWO),
    *operators.prometheus("k8s", "1", *TWO),
    *operators.prometheus("k8s", "1", *TWO, shard="-shard-1"),
    *operators.unlisted("l", "1", *TWO),
]
SNAPSHOT = cluster(OBJECTS)


@pytest.mark.parametrize(
    "target",
    [
        "pg",
        "cluster/pg",
        "Cluster/default/pg",
        "clusters.postgresql.cnpg.io/pg",
        "clusters.v1.postgresql.cnpg.io/pg",
    ],
)
def test_resource_is_found_as_kubectl_names_it(target):
    with_resource = cluster(OBJECTS, resource("postgresql.cnpg.io/v1", "Cluster", "pg"))
    for snapshot in (SNAPSHOT, with_resource):
        assert str(upgrade(snapshot, target).workload) == "Cluster default/pg"


@pytest.mark.parametrize(
    ("target", "code"),
    [
        ("cluster/pgg", "no-such-workload"),
        ("cluster/other/pg", "no-such-workload"),
        ("clusters.cluster.x-k8s.io/pg", "unknown-kind"),
    ],
)
def test_other_names_and_groups_are_errors(target, code):
    with pytest.raises(KschedxError) as raised:
        upgrade(SNAPSHOT, target)
    assert raised.value.code == code


@pytest.mark.parametrize(
    ("target", "pods"),
    [
        ("kafkanodepool/brokers", ["k-brokers-0", "k-brokers-1"]),
        ("sts/es-es-data", ["es-es-data-1", "es-es-data-0"]),
        ("sts/z", ["z-1", "z-0"]),
        ("sts/prometheus-k8s", ["prometheus-k8s-1", "prometheus-k8s-0"]),
    ],
)
def test_part_of_a_resource_changes_only_its_own_pods(target, pods):
    report = upgrade(SNAPSHOT, target)
    assert (report.outcome, deleted(report.worst)) == ("completes", pods)
    assert report.workload.name == target.partition("/")[2]
    stuck = upgrade(SNAPSHOT, target, requests=[("", {"cpu": "100"})])
    assert (stuck.worst.step, stuck.worst.steps) == (1, 2)


def test_request_that_the_largest_pods_have_already_changes_the_others():
    report = upgrade(SNAPSHOT, "kafka/k", requests=[("", {"cpu": "3"})])
    assert (report.change, deleted(report.worst)) == (("cpu request 1 -> 3",), ["k-quorum-2"])


def test_shards_of_prometheus_update_at_the_same_time():
    assert upgrade(SNAPSHOT, "prometheus/k8s").worst.end_state.own_effect.lowest.min == 2


def test_replicas_apply_only_to_a_stateful_set():
    report = upgrade(SNAPSHOT, "postgresql/z", replicas=4)
    assert (report.outcome, report.worst.updated) == ("completes", 4)
    assert report.message.startswith("OK: scaling ")
    with pytest.raises(KschedxError, match="--replicas does not apply"):
        upgrade(SNAPSHOT, "cluster/pg", replicas=4)


def test_pods_that_are_never_ready_stop_each_pool():
    report = upgrade(SNAPSHOT, "kafka/k", never_ready=True)
    assert (report.outcome, report.worst.stuck) == ("stuck", ("default/k-quorum-2",))


def test_all_counts_each_resource_once_and_states_its_basis():
    report = simulate_all(SNAPSHOT, choice(), options())
    assert {
        f"{r.workload.kind} {r.workload.name}": r.controller_basis for r in report.rollouts
    } == {
        "Cluster pg": "compared",
        "Elasticsearch es": "compared",
        "Kafka k": "source",
        "Ledger l": "assumed",
        "StatefulSet prometheus-k8s": "compared",
        "StatefulSet prometheus-k8s-shard-1": "compared",
        "postgresql z": "compared",
    }
    assert "the pods of Ledger are replaced one at a time" in warning_lines(report)[-1]


@pytest.mark.parametrize(
    ("api_version", "kind", "restart"),
    [
        ("argoproj.io/v1alpha1", "Workflow", "Always"),
        ("sparkoperator.k8s.io/v1beta2", "SparkApplication", "Always"),
        ("tekton.dev/v1", "TaskRun", "Always"),
        ("actions.github.com/v1alpha1", "EphemeralRunner", "Always"),
        ("batch/v1", "Job", "Always"),
        ("ci.example.com/v1", "Build", "Never"),
    ],
)
def test_runs_are_not_named_pods(api_version, kind, restart):
    run = owned(pod("p", "1", on="n1", restartPolicy=restart), api_version, kind, "x")
    assert derive_operator_workloads(cluster(run)) == []


def test_no_fix_removes_a_replica_of_a_database():
    objects = [node("n1"), *operators.zalando("z", "1", *TWO), *deployment("web", "2", "n1")]
    report = upgrade(cluster(objects), "deploy/web")
    assert report.outcome == "stuck"
    assert ("scale-down",) not in [fix.codes for fix in (*report.fixes, *report.avoid)]


def test_redaction_keeps_resources_and_roles():
    def outline(snapshot):
        report = simulate_all(snapshot, choice(), options())
        return sorted((r.controller_basis, r.steps, r.outcome) for r in report.rollouts)

    redacted = Redaction(SNAPSHOT).snapshot
    assert outline(redacted) == outline(SNAPSHOT)
    (pg,) = (item for item in derive_operator_workloads(redacted) if item.kind == "Cluster")
    assert story_lines(upgrade(redacted, pg.name))[0].endswith("the primary last.")
