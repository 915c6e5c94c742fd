"""The node rules of an operator's pod are compared with those of its custom resource."""

from typing import Any

import pytest

from kschedx.output.reports.explanation import Explanation
from kschedx.rows.row import Label
from tests.advice.found import texts
from tests.advice.operated import field_in, why
from tests.diagnosis.custom_kinds import explained, said
from tests.diagnosis.placement_rules import HOSTNAME, REQUIRED
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import Raw, deployment, node, pod
from tests.replay.simulate.operators import ECK, owned, resource
from tests.screens import flat

GOLD = {"nodeSelector": {"tier": "gold"}}
TEST = {"key": "tier", "operator": "In", "values": ["gold"]}
NEAR_GOLD = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": [TEST]}]}}}
KAFKA, CEPH = "kafka.strimzi.io/v1", "ceph.rook.io/v1"


def why_row(answer: Explanation) -> str:
    return " ".join(row.text for row in answer.diagnosis.rows if row.label is Label.WHY)


def places(answer: Explanation) -> str:
    """Return where the fixes are to be made."""
    return " ".join(texts(fix, Label.IN_GIT) for fix in answer.fixes.items)


def postgres(generation: int = 1, **spec: Any) -> list[Raw]:
    item = resource("postgresql.cnpg.io/v1", "Cluster", "pg", **spec)
    item["metadata"]["generation"] = generation
    return [item, *operators.cloudnative_pg("pg", "1", "")]


def in_template(objects: list[Raw], rules: Raw) -> list[Raw]:
    for item in objects:
        item["spec"].get("template", {}).get("spec", {}).update(rules)
    return objects


def ceph(daemon: str, rules: Raw, **spec: Any) -> list[Raw]:
    objects = in_template(deployment(daemon, "1", ""), rules)
    owned(objects[0], CEPH, "CephCluster", "ceph")
    objects[-1]["metadata"]["labels"]["app"] = f"rook-ceph-{daemon}"
    return [*objects, resource(CEPH, "CephCluster", "ceph", **spec)]


def kafka(**pool: Any) -> list[Raw]:
    whole = resource(KAFKA, "Kafka", "k", kafka={"template": {"pod": {"affinity": NEAR_GOLD}}})
    node_pool = resource(KAFKA, "KafkaNodePool", "brokers", **pool)
    return [whole, node_pool, *operators.strimzi("k", "1", "")]


@pytest.mark.parametrize("rules", [GOLD, {"affinity": NEAR_GOLD}], ids=["selector", "affinity"])
def test_rule_that_the_resource_lacks_is_changed_at_its_source(rules: Raw) -> None:
    answer = explained(postgres(), **rules)

    assert "tier is not in Cluster pg" in why_row(answer)
    assert answer.fixes.items[0].text.startswith("Change the webhook, policy or setting")
    assert "spec." not in said(answer)


def test_pod_of_a_changed_resource_may_be_outdated() -> None:
    answer = explained(postgres(2, affinity={"nodeSelector": {"tier": "silver"}}), **GOLD)

    assert "is not in Cluster pg" in why_row(answer)
    assert answer.fixes.items[1].commands == ("kubectl delete pod -n default pg-1",)


@pytest.mark.parametrize(
    "objects",
    [postgres(affinity=GOLD), postgres()[1:], postgres(affinity={"nodeSelector": 5})],
    ids=["has it", "not read", "unreadable"],
)
def test_field_is_named_unless_the_resource_is_known_to_lack_the_rule(objects: list[Raw]) -> None:
    answer = explained(objects, **GOLD)

    assert field_in(places(answer)) == "spec.affinity.nodeSelector"
    assert "webhook" not in said(answer)


def test_rule_of_another_node_set_does_not_count() -> None:
    objects = in_template(operators.eck("es", "1", ""), GOLD)
    objects[1]["metadata"]["labels"][f"{ECK}/statefulset-name"] = "es-es-data"
    sets = [{"name": "hot", "podTemplate": {"spec": GOLD}}, {"name": "data"}]
    objects.append(resource(f"{ECK}/v1", "Elasticsearch", "es", nodeSets=sets))

    answer = explained(objects, **GOLD)

    assert "is not in Elasticsearch es" in why_row(answer)
    assert "setting" in answer.fixes.items[0].action
    assert "Elasticsearch" not in places(answer)


def ray_cluster(labels: Raw, head: Raw, workers: Raw) -> list[Raw]:
    item = resource(
        "ray.io/v1",
        "RayCluster",
        "r",
        headGroupSpec={"template": {"spec": head}},
        workerGroupSpecs=[{"groupName": "gpu", "template": {"spec": workers}}],
    )
    return [item, owned(pod("p", "1", labels=labels, **GOLD), "ray.io/v1", "RayCluster", "r")]


@pytest.mark.parametrize(
    ("group", "head", "workers", "lacks"),
    [
        ("headgroup", {}, GOLD, True),
        ("headgroup", GOLD, {}, False),
        ("gpu", GOLD, {}, True),
        ("gpu", {}, GOLD, False),
    ],
)
def test_ray_pod_is_compared_with_its_own_group(tmp_path, group, head, workers, lacks) -> None:
    objects = ray_cluster({"ray.io/group": group}, head, workers)

    assert ("is not in RayCluster r" in flat(why(tmp_path, [*objects, node("n1")]))) is lacks


def test_rule_that_a_node_pool_inherits_is_changed_in_its_kafka() -> None:
    place = places(explained(kafka(), affinity=NEAR_GOLD))

    assert "Kafka k," in place
    assert field_in(place) == "spec.kafka.template.pod.affinity.nodeAffinity"


def test_node_pool_with_its_own_template_inherits_no_rule() -> None:
    objects = kafka(template={"pod": {"priorityClassName": "high"}})

    assert "is not in KafkaNodePool brokers" in said(explained(objects, affinity=NEAR_GOLD))


def test_rule_for_all_daemons_of_rook_is_changed_there() -> None:
    rules = {"affinity": NEAR_GOLD}
    objects = ceph("mon", rules, placement={"all": NEAR_GOLD, "mgr": NEAR_GOLD})

    assert field_in(places(explained(objects, **rules))) == "spec.placement.all.nodeAffinity"


def test_daemon_whose_placement_is_not_read_is_not_compared() -> None:
    rules = {"affinity": NEAR_GOLD}

    assert "is not in" not in said(explained(ceph("osd", rules), **rules))


@pytest.mark.parametrize("daemon", ["mon", "osd"])
def test_host_name_that_rook_selects_is_neither_removed_nor_blamed_on_others(daemon: str) -> None:
    rules = {"nodeSelector": {HOSTNAME: "gone"}}

    answer = explained(ceph(daemon, rules), **rules)

    assert all(name in why_row(answer) for name in ("is not in CephCluster ceph", "Rook adds it"))
    assert "webhook" not in said(answer)
    assert all("drop-node-selector" not in fix.codes for fix in answer.fixes.items)
