"""`check` and `simulate-upgrade --to` for the custom resources of operators."""

import json
import re

import pytest

from kschedx.model.ecosystem.operator_pods import POD_RULES
from kschedx.model.snapshot.custom_resources import TYPES
from tests.findings.resources import (
    IN_POD,
    NEW,
    NODES,
    OWN_FIELD,
    ROOK,
    RUNNING,
    TAINTED,
    TOLERATIONS,
    cpu,
    elasticsearch,
    kafka,
    pool,
    postgres,
    prometheus,
    rabbitmq,
    ray_cluster,
    running_pods,
    template,
    zalando,
)
from tests.questions import ask
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import deployment, node, pod
from tests.replay.simulate.operators import resource
from tests.screens import Screen

pytestmark = pytest.mark.usefixtures("any_definition")


def test_every_kind_that_is_read_has_rules_and_a_case():
    assert POD_RULES.keys() == TYPES.keys()
    assert NEW.keys() == {kind for _, kind in TYPES}


@pytest.mark.parametrize(("make", "field"), NEW.values(), ids=NEW.keys())
def test_a_new_resource_fails_only_if_its_pods_cannot_fit(run, found, make, field):
    fits = run(NODES, [make("1")])

    assert found(NODES, [make("5")]) == [("unschedulable", field)]
    assert fits.code == 0
    assert fits.out.startswith("OK: no problems in 1 workload")
    assert "whatever the operator adds to the pods are not checked" in " ".join(fits.out.split())
    assert max(map(len, fits.out.splitlines())) <= 100


REQUIRED = {"podAntiAffinityType": "required"}
RULES = {
    "shards multiply the replicas": (
        NODES,
        [prometheus("3", shards=2)],
        [("unschedulable", OWN_FIELD)],
    ),
    "a generated anti-affinity": (
        NODES,
        [postgres(instances=4, affinity=REQUIRED)],
        [("unschedulable", "spec.affinity.podAntiAffinityType")],
    ),
    "it is only preferred by default": (NODES, [postgres(instances=4)], []),
    "it is switched off": (
        NODES,
        [postgres(instances=4, affinity={**REQUIRED, "enablePodAntiAffinity": False})],
        [],
    ),
    "a selector in a field of its own": (
        NODES,
        [postgres(affinity={"nodeSelector": {"disk": "ssd"}})],
        [("unschedulable", "spec.affinity.nodeSelector.disk")],
    ),
    "a missing priority class": (
        NODES,
        [postgres(priorityClassName="db")],
        [("not-created", "spec.priorityClassName")],
    ),
    "a pool inherits from its Kafka": (TAINTED, [kafka(tolerations=TOLERATIONS), pool()], []),
    "also from the one in the cluster": ([*TAINTED, kafka(tolerations=TOLERATIONS)], [pool()], []),
    "a pool with a template inherits nothing": (
        TAINTED,
        [kafka(tolerations=TOLERATIONS), pool(template={"pod": {}})],
        [("unschedulable", None)],
    ),
    "a pool without its Kafka": (TAINTED, [pool()], [("not-checked", None)]),
    "Rook's placement for all daemons": (
        TAINTED,
        [
            resource(
                "ceph.rook.io/v1",
                "CephCluster",
                "x",
                placement={"all": {"tolerations": TOLERATIONS}},
            )
        ],
        [],
    ),
    "a suspended resource has no pods": (
        NODES,
        [
            resource(
                "ray.io/v1",
                "RayCluster",
                "x",
                suspend=True,
                headGroupSpec={"template": template("5")},
            )
        ],
        [],
    ),
    "a template": (NODES, [postgres(priorityClassName="{{ .class }}")], [("not-checked", None)]),
    "a value that is not valid": (NODES, [postgres("much")], [("not-checked", None)]),
    "an unknown operator": (
        NODES,
        [postgres(), resource("db.example.com/v1", "Ledger", "x", replicas=9)],
        [("not-checked", None)],
    ),
}


@pytest.mark.parametrize(("cluster", "manifests", "expected"), RULES.values(), ids=RULES.keys())
def test_rules_of_the_operators(found, cluster, manifests, expected):
    assert found(cluster, manifests) == expected


def knative(key, value):
    metadata = {"annotations": {f"autoscaling.knative.dev/{key}": value}}
    spec = {"template": {**template("3"), "metadata": metadata}}
    return resource("serving.knative.dev/v1", "Service", "x", **spec)


def kserve(**spec):
    return resource("serving.kserve.io/v1beta1", "InferenceService", "x", **spec)


def spark(**spec):
    return resource("sparkoperator.k8s.io/v1beta2", "SparkApplication", "x", **spec)


def task_run(inline=(), overrides=()):
    def steps(amounts):
        return [
            {"name": name, "computeResources": resources}
            for name, resources in dict(amounts).items()
        ]

    spec = {"taskSpec": {"steps": steps(inline)}, "stepSpecs": steps(overrides)}
    return resource("tekton.dev/v1", "TaskRun", "x", **spec)


def device_sets(*sets, storage=(), **spec):
    storage = {"storageClassDeviceSets": list(sets), **dict(storage)}
    return resource(ROOK, "CephCluster", "x", storage=storage, **spec)


def file_system(**server):
    return resource(ROOK, "CephFilesystem", "x", metadataServer={"resources": cpu("3"), **server})


WORKERS = "spec.workerGroupSpecs[0].template." + IN_POD
SETS = "spec.storage.storageClassDeviceSets"
OSDS_APART = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {
                "topologyKey": "kubernetes.io/hostname",
                "labelSelector": {"matchLabels": {"app": "rook-ceph-osd"}},
            }
        ]
    }
}
FIELDS = {
    "Ray's minimum": (ray_cluster("3", replicas=0, minReplicas=4), WORKERS),
    "Ray's maximum": (ray_cluster("3", replicas=9, maxReplicas=2), None),
    "Ray's hosts": (ray_cluster("3", numOfHosts=2), WORKERS),
    "a suspended group": (ray_cluster("5", suspend=True), None),
    "min-scale": (knative("min-scale", "4"), f"spec.template.{IN_POD}"),
    "minScale": (knative("minScale", "4"), f"spec.template.{IN_POD}"),
    "a min-scale that fits": (knative("min-scale", "3"), None),
    "a predictor that scales to zero": (
        kserve(predictor={"minReplicas": 0, "model": {"resources": cpu("5")}}),
        "spec.predictor.model.resources.requests.cpu",
    ),
    "a transformer": (
        kserve(predictor={}, transformer=template("5")["spec"]),
        "spec.transformer.containers[0].resources.requests.cpu",
    ),
    "an explainer": (
        kserve(predictor={}, explainer={"nodeSelector": {"disk": "ssd"}}),
        "spec.explainer.nodeSelector.disk",
    ),
    "Spark's memory": (spark(executor={"memory": "1g", "memoryOverhead": "512"}), None),
    "Spark's overhead": (
        spark(executor={"memory": "1g", "memoryOverhead": "1t"}),
        "spec.executor.memory",
    ),
    "Spark's GPUs": (
        spark(executor={"gpu": {"name": "nvidia.com/gpu", "quantity": 1}}),
        "spec.executor.gpu.quantity",
    ),
    "Spark's own selector": (spark(nodeSelector={"disk": "ssd"}), "spec.nodeSelector.disk"),
    "steps add up": (
        task_run({"a": cpu("2")}, {"b": cpu("3")}),
        "spec.stepSpecs[0].computeResources.requests.cpu",
    ),
    "stepSpecs override": (task_run({"a": cpu("5")}, {"a": cpu("3")}), None),
    "the Task may request less than a limit": (task_run((), {"a": {"limits": {"cpu": 5}}}), None),
    "a device set": (
        device_sets({"name": "a", "count": 3}, {"name": "b", "count": 1, "resources": cpu("5")}),
        f"{SETS}[1].resources.requests.cpu",
    ),
    "a device set's placement": (
        device_sets({"name": "a", "count": 4, "placement": OSDS_APART}),
        f"{SETS}[0].placement.podAntiAffinity",
    ),
    "two active metadata servers": (file_system(activeCount=2), None),
    "and their standbys": (
        file_system(activeCount=2, activeStandby=True),
        "spec.metadataServer.resources.requests.cpu",
    ),
    "an external gateway": (
        resource(
            ROOK,
            "CephObjectStore",
            "x",
            gateway={"resources": cpu("5"), "externalRgwEndpoints": [{"ip": "192.0.2.1"}]},
        ),
        None,
    ),
}


@pytest.mark.parametrize(("manifest", "field"), FIELDS.values(), ids=FIELDS.keys())
def test_further_fields_decide_whether_the_pods_fit(found, manifest, field):
    assert found(NODES, [manifest]) == ([("unschedulable", field)] if field else [])


@pytest.mark.parametrize(("alone", "rules"), [(False, []), (True, ["unschedulable"])])
def test_a_device_set_has_the_placement_for_all_unless_it_opts_out(found, alone, rules):
    item = device_sets(
        {"name": "a", "count": 1},
        storage={"onlyApplyOSDPlacement": alone},
        placement={"all": {"tolerations": TOLERATIONS}},
    )

    assert [rule for rule, _ in found(TAINTED, [item])] == rules


def test_the_running_pods_of_a_ray_service_are_not_created_again(found):
    pods = [pod(f"p{n}", amount, on=on) for n, (amount, on) in enumerate(("1a", "3b", "3c"))]
    for each, group in zip(pods, ("headgroup", "w", "w"), strict=True):
        operators.owned(each, "ray.io/v1", "RayCluster", "x-b7k2p")
        each["metadata"]["labels"] = {"ray.io/group": group}

    assert found([*NODES, *pods], [NEW["RayService"][0]("3")]) == []


@pytest.mark.parametrize("stored", [False, True], ids=["only its pods", "with the resource"])
@pytest.mark.parametrize(("make", "pods"), RUNNING.values(), ids=RUNNING.keys())
def test_a_change_is_applied_to_the_running_pods(run, found, make, pods, stored):
    cluster = [*NODES, *pods, *([make("3", 3)] if stored else [])]
    contested = [*cluster, pod("waiting", "3")]

    def rules(cluster, manifest):
        # Without the resource, its earlier state is a doubt.
        return [rule for rule, _ in found(cluster, [manifest]) if stored or rule != "not-checked"]

    assert rules(contested, make("3000m", 3)) == []
    assert rules(cluster, make("3500m", 3)) == []
    ((rule, field),) = found(contested, [make("3500m", 3)])
    assert (rule, "resources" in field) == ("rollout-deadlock", True)
    assert rules(cluster, make("3", 4)) == ["unschedulable"]
    to = ("simulate-upgrade", "--to")
    assert [
        run(objects, [make("3500m", 3)], command=to).code for objects in (cluster, contested)
    ] == [0, 1]
    assert run(cluster, [make("3", 4)], command=to).code == 1


def test_pods_that_are_scaled_away_need_no_room(found):
    for make, pods in (RUNNING["CloudNativePG"], RUNNING["Prometheus"]):
        small = [node("a", "8"), node("b", "4"), node("c", "4")]
        findings = found([*small, *pods, make("3", 3)], [make("5", 1)])

        assert [rule for rule, _ in findings] == ["risk"] * 2  # two pods go, and one restarts


WEB = deployment("web", "1")[0]
MANY = [postgres("1", 1500), {**WEB, "spec": {**WEB["spec"], "replicas": 1500}}]


@pytest.mark.parametrize("manifest", MANY)
def test_pods_beyond_the_limit_of_the_simulation_count(run, manifest):
    finding = json.loads(run(NODES, [manifest], "-o", "json").out)["findings"][0]

    assert "1488 of the 1500 pods" in finding["message"]
    assert finding["fixes"][0]["addedNodes"][0]["count"] == 1488 / 4
    assert "other new pods" not in str(finding)


def test_a_request_that_no_node_can_meet_gets_the_advice_to_lower_it(run):
    cluster = [*NODES, *RUNNING["Prometheus"][1]]

    def first_edit(cluster, amount):
        (finding,) = json.loads(run(cluster, [prometheus(amount, 3)], "-o", "json").out)["findings"]
        return finding["fixes"][0]["steps"][0]["code"]

    assert first_edit(cluster, "64") == "lower-request"
    assert first_edit([*cluster, pod("waiting", "3")], "3500m") == "raise-priority"


def test_a_new_image_restarts_the_pods(found):
    cluster = [*NODES, *RUNNING["CloudNativePG"][1], pod("waiting", "3")]

    assert found(cluster, [postgres("3", imageName="pg:1.1")]) == [
        ("rollout-deadlock", "spec.imageName")
    ]


def test_a_field_that_the_manifest_lacks_is_removed_only_if_the_base_had_it(found):
    old = postgres("3", affinity={"tolerations": TOLERATIONS})
    pods = json.loads(json.dumps(RUNNING["CloudNativePG"][1]))
    for each in pods:
        each["spec"]["tolerations"] = TOLERATIONS
    cluster, new = [*TAINTED, *pods, old], [postgres("3")]

    assert [rule for rule, _ in found(cluster, new, base=[old])] == ["rollout-deadlock"]
    assert [rule for rule, _ in found(cluster, new)] == ["not-checked"]
    assert found(cluster, new, base=new) == []


def test_pods_whose_stateful_set_was_not_read_are_not_created_again(found):
    cluster = [*NODES, *RUNNING["Prometheus"][1][1:]]

    assert found(cluster, [prometheus("3", 3)]) == []
    assert found(cluster, [prometheus("2", 3)]) == [("not-checked", None)]


def test_a_kafka_whose_pools_were_not_read(found):
    pods = json.loads(json.dumps(RUNNING["Strimzi"][1]))
    for each in pods:
        each["metadata"]["labels"]["strimzi.io/name"] = "k-kafka"
    cluster = [*NODES, *pods, pod("waiting", "3")]
    newer = resource("kafka.strimzi.io/v1", "Kafka", "k", kafka={"version": "4.2.0"})

    assert found(cluster, [kafka()]) == []
    assert found(cluster, [newer]) == [("rollout-deadlock", "spec.kafka.version")]
    assert found(cluster, [kafka(tolerations=TOLERATIONS)]) == [("not-checked", None)]


def test_an_unchanged_resource_without_pods_is_no_finding(found):
    assert found([*NODES, postgres("5")], [postgres("5")]) == []


def test_a_further_shard_or_node_set_must_fit_too(found):
    two_sets = elasticsearch("3")
    two_sets["spec"]["nodeSets"][0] |= {"count": 1, "podTemplate": template("2", "elasticsearch")}

    assert found([*NODES, *RUNNING["Prometheus"][1]], [prometheus("3", 3, shards=2)]) == [
        ("unschedulable", "spec.replicas")
    ]
    assert found([*NODES, *RUNNING["ECK"][1]], [two_sets]) == [
        ("unschedulable", "spec.nodeSets[0].count")
    ]


def test_a_resource_can_be_named_beside_its_manifest(run):
    cluster = [*NODES, *RUNNING["Strimzi"][1], pod("waiting", "3")]

    for name in ("kafka/k", "knp/brokers"):
        answer = run(cluster, [pool("3500m")], command=("simulate-upgrade", name, "--to"))
        assert re.match("Stuck: .* Kafka default/k would deadlock", answer.out)


def test_a_rollback_removes_the_added_pod(run):
    answer = run(
        [*NODES, *RUNNING["CloudNativePG"][1]],
        [postgres("3", 4)],
        command=("simulate-upgrade", "-o", "json", "--to"),
    )

    assert json.loads(answer.out)["worst"]["undo"]["helps"] is True


def test_an_upgrade_says_why_a_resource_is_not_checked(run):
    answer = run(NODES, [postgres("much")], command=("simulate-upgrade", "--to"))

    assert re.match(
        "Not checked.* Cluster default/x .*spec.resources", Screen.of(answer.out).verdict
    )


def test_an_entity_operator_is_not_one_of_a_kafkas_brokers(found):
    helper, *rest = deployment("k-entity-operator", "100m", "a")
    operators.owned(helper, "kafka.strimzi.io/v1", "Kafka", "k")
    cluster = [*NODES, kafka(), pool("3"), *operators.strimzi("k", "3", *"abc"), helper, *rest]

    assert found(cluster, [kafka(), pool("3")]) == []
    assert found(cluster, [kafka(), pool("5")]) == [("rollout-deadlock", OWN_FIELD)]


def test_empty_resources_switch_off_rabbitmqs_defaults(found):
    small = [node("a", "500m")]
    absent = resource("rabbitmq.com/v1beta1", "RabbitmqCluster", "x", replicas=1)

    assert [rule for rule, _ in found(small, [absent])] == ["unschedulable"]
    assert found(small, [rabbitmq(replicas=1, resources={})]) == []


def test_to_names_a_kind_whose_fields_are_unknown(run):
    ledger = resource("db.example.com/v1", "Ledger", "x", replicas=3)
    cluster = [*NODES, *operators.unlisted("x", "1", "a")]

    answer = run(cluster, [ledger], command=("simulate-upgrade", "--to"))

    assert answer.code == 3
    assert "does not know the fields of ledger/x" in answer.err


def apart_from(label):
    term = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": {label: "true"}},
    }
    return {
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    }


@pytest.mark.parametrize(
    ("config", "fits"),
    [
        (None, False),
        ({"node.roles": ["master"], "password": "secret"}, False),
        ({"node": {"roles": ["data"]}}, True),
        ({"node.master": False}, True),
    ],
)
def test_new_pods_have_the_role_labels_of_eck(found, config, fits):
    spec = apart_from(f"{operators.ECK}/node-master")
    sets = [{"name": "all", "count": 4, "config": config, "podTemplate": {"spec": spec}}]
    item = resource(f"{operators.ECK}/v1", "Elasticsearch", "x", nodeSets=sets)

    rules = [rule for rule, _ in found(NODES, [item])]

    assert rules == ([] if fits else ["unschedulable"])


@pytest.mark.parametrize(
    ("label", "rules"),
    [
        ("strimzi.io/broker-role", ["unschedulable"]),
        ("strimzi.io/controller-role", []),
        ("example.com/unknown", ["not-checked"]),
    ],
)
def test_a_rule_selects_the_roles_of_a_new_pool_or_is_not_checked(found, label, rules):
    item = pool(replicas=4, roles=["broker"], template={"pod": apart_from(label)})

    assert [rule for rule, _ in found(NODES, [item])] == rules


def test_a_change_of_a_paused_resource_is_not_checked_until_it_resumes(run):
    cluster = [*NODES, prometheus(paused=True), *operators.prometheus("x", "1", "a", "b")]

    assert "is paused (spec.paused: true)" in " ".join(run(cluster, [prometheus("9")]).out.split())
    assert run(cluster, [prometheus("9", paused=False)]).code == 1


@pytest.mark.parametrize("kind", NEW)
def test_an_unchanged_resource_with_its_running_pods_is_no_finding(found, kind):
    manifest = NEW[kind][0]("1")

    assert found([node("a", "16"), *running_pods(manifest), manifest], [manifest]) == []


@pytest.mark.parametrize("amount", ["1", "2", "17"])
# A run that has started cannot be compared with its pods.
@pytest.mark.parametrize("kind", [name for name in NEW if name not in ("Workflow", "TrainJob")])
def test_the_risks_are_the_same_without_the_resource_in_the_snapshot(found, kind, amount):
    old, new = NEW[kind][0]("1"), NEW[kind][0](amount)
    cluster = [node("a", "16"), *running_pods(old)]

    with_resource = found([*cluster, old], [new])
    # The pods may show that the resource exists, and its other fields are then unknown.
    assert found(cluster, [new]) in (with_resource, [*with_resource, ("not-checked", None)])


def test_fix_that_takes_a_change_back_names_the_resource_of_an_unowned_stateful_set(run):
    cluster = [*NODES, zalando("3"), *operators.zalando("x", "3", "a", "b", "c")]

    fixes = Screen.of(run(cluster, [zalando("5")], "--details").out).fixes

    (fix,) = (fix for fix in fixes if "from 5 to 3" in fix.action)
    assert "postgresql x" in fix.rows["In git"]


def test_database_is_not_taken_for_the_operator_that_should_create_its_pods(tmp_path):
    pods = operators.cloudnative_pg("x", "5", "")
    pods[0]["metadata"]["labels"]["app.kubernetes.io/name"] = "postgresql"
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"kind": "List", "items": [*NODES, postgres("5"), *pods]}))

    text = " ".join(ask("why", "cluster/x", "-f", str(file)).out.split())

    assert "2 more pods are not created: its controller has not created them" in text
