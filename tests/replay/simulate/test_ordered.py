"""The controller for an operator's named pods.

The figures of ECK's TestUpgradePodsDeletion_Delete and Test_calculateCreatesAllowed are here, and
those of two tests in Strimzi's KafkaRollerTest. Six cases of the first depend on what only
Elasticsearch knows, so their answers must state an assumption instead. They are in `ECK_UNSEEN`:
two with the last started copy of a shard, a relocating shard while yellow, two pods that share
shards, a node shutdown in progress, and a Ready pod that has not joined the cluster.
"""

import pytest

from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.answers.rollouts.upgrade_list import simulate_all
from kschedx.base.record import replace
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.ecosystem import pod_replacement
from kschedx.model.ecosystem.pod_replacement import GUARDS_ANNOTATION, REPLACEMENTS, Guard
from kschedx.replay.simulate.controllers.ordered import max_pods_to_add
from kschedx.replay.simulate.named_pods import derive_operator_workloads
from tests.lines import warning_lines
from tests.replay.simulate.clusters import choice, cluster, node, options, pod, rolled
from tests.replay.simulate.operators import (
    ECK,
    after_redaction,
    cloudnative_pg,
    deleted,
    eck,
    resource,
    strimzi,
    unlisted,
    upgrade,
    zalando,
)

BIG = node("n1", "64")
THREE = ("n1",) * 3


def not_ready(item):
    item["status"]["conditions"] = [{"type": "Ready", "status": "False"}]


def with_image(objects, image):
    for item in objects:
        spec = item["spec"] if item["kind"] == "Pod" else item["spec"]["template"]["spec"]
        spec["containers"][0]["image"] = image
    return objects


def deleted_at_once(run):
    return [
        e.pod.partition("/")[2] for e in run.timeline if e.event == "deleted" and not e.at_seconds
    ]


def elasticsearch(**budget):
    return resource(f"{ECK}/v1", "Elasticsearch", "x", updateStrategy={"changeBudget": budget})


def search(sets, budget=1, health="green", off=""):
    """Return an Elasticsearch in the middle of a rollout.

    Each node set is (roles, one letter for each pod). Outdated pods are Ready (o), Ready with an
    older version (v), unhealthy (u), terminating (t) or missing (-). Pods that are up to date are
    Ready (n) or unhealthy (s).
    """
    stored = elasticsearch(maxUnavailable=budget)
    stored["status"] = {"health": health, "phase": "ApplyingChanges"}
    stored["metadata"]["annotations"] = {GUARDS_ANNOTATION: off}
    objects = [BIG, stored]
    for name, (roles, states) in sets.items():
        node_set_objects = eck("x", "1", *["n1"] * len(states), node_set=name, roles=roles)
        item, *pods = with_image(node_set_objects, "es:7.15.0")
        item["status"]["updateRevision"] = "new"
        for state, each in zip(states, pods, strict=True):
            with_image([each], "es:7.14.0" if state == "v" else "es:7.15.0")
            if state in "ns":
                each["metadata"]["labels"]["controller-revision-hash"] = "new"
            if state in "us":
                not_ready(each)
            if state == "t":
                each["metadata"]["deletionTimestamp"] = "2026-03-01T09:00:00Z"
        objects += [item, *(each for state, each in zip(states, pods, strict=True) if state != "-")]
    return objects


def continued(objects):
    snapshot = cluster(objects)
    return simulate_upgrade(snapshot, derive_operator_workloads(snapshot), choice(), options())


@pytest.fixture
def without_full_restart(replace_in_kschedx):
    """Upstream's test calls the rolling step even where too few masters would make all pods go."""
    key = (ECK, "Elasticsearch")
    rows = REPLACEMENTS | {key: replace(REPLACEMENTS[key], quorum=0)}
    replace_in_kschedx(pod_replacement, "REPLACEMENTS", rows)


def masters(states):
    return {"m": ("master data", states)}


# Each case has the arguments of `search`, and the pods that are deleted first.
ECK_CASES = {
    "frozen first": (
        {
            "m": ("master", "v"),
            "cold": ("data_cold", "v"),
            "frozen": ("data_frozen", "v"),
            "hot": ("data_warm data_hot", "v"),
        },
        "frozen-0",
    ),
    "hot before the last master": (
        {**masters("vnn"), "cold": ("data_cold", "n"), "hot": ("data_hot", "v")},
        "hot-0",
    ),
    "one of two content nodes": ({"m": ("master", "v"), "n": ("data_content", "vv")}, 2, "n-1"),
    "not a terminating pod": ({"m": ("master", "o"), "n": ("data", "oot")}, 2, "n-1"),
    "all are upgraded": (masters("nnn"), ""),
    "the last master": (masters("onn"), "m-0"),
    "three masters": (masters("ooo"), "m-2"),
    "two masters without the guard": (masters("ooo"), 2, "green", Guard.ONE_AT_A_TIME, "m-2 m-1"),
    "all unhealthy masters without guards": (masters("uuu"), 6, "red", "*", "m-2 m-1 m-0"),
    "one master whatever the budget": (masters("ooo"), 2, "m-2"),
    "only the unhealthy of five masters": (masters("ouooo"), 2, "m-1"),
    "data before the master": ({"m": ("master", "o"), "n": ("data", "o")}, "n-0"),
    "red": (masters("o"), 1, "red", ""),
    "red without its guard": (masters("o"), 1, "red", Guard.UNHEALTHY, "m-0"),
    "red without any guard": (masters("o"), 1, "red", "*", "m-0"),
    "unknown health": (masters("o"), 1, "unknown", ""),
    "unknown health, an unhealthy pod": (masters("oou"), 1, "unknown", "m-2"),
    "yellow, the new pod is unhealthy": (masters("vs"), 1, "yellow", ""),
    "yellow, two old versions": (masters("vv"), 1, "yellow", "m-1"),
    "yellow, one pod with an old version": (masters("v"), 1, "yellow", "m-0"),
    "yellow, one pod": (masters("o"), 1, "yellow", "m-0"),
    "yellow, an unhealthy pod": (masters("oou"), 1, "yellow", "m-2"),
    "yellow, a new version under way": (masters("vvn"), 1, "yellow", "m-1"),
    "green, a new version under way": (masters("vvn"), "m-1"),
    "yellow, the last old version": (masters("vn"), 1, "yellow", "m-0"),
    "not the last healthy master": (masters("nu"), "m-1"),
    "not all of a tier": ({"i": ("ingest", "o"), "i2": ("ingest ml", "oo")}, 3, "i-0 i2-1"),
    "a tier of one": ({"i": ("ingest", "o")}, "i-0"),
    "the unhealthy pod of a tier": ({"i": ("ingest", "uo")}, 2, "i-0"),
    "a missing pod uses the budget": (masters("oo-"), ""),
    "one pod": (masters("o"), "m-0"),
}
OWN_ECK_CASES = {
    "the last master waits": ({"m": ("master", "o"), "n": ("data", "o")}, 2, "n-0"),
    "unless its guard is off": (
        {"m": ("master", "o"), "n": ("data", "o")},
        *(2, "green", Guard.LAST_OF_ROLE, "n-0 m-0"),
    ),
    "a negative budget": ({"n": ("data", "oooo")}, -1, "n-3 n-2 n-1"),
    "no guard for budget and tier": (
        {"n": ("data", "ooo")},
        *(1, "green", f"{Guard.BUDGET}, {Guard.LAST_OF_TIER}", "n-2 n-1 n-0"),
    ),
    "no guard for the order of tiers": (
        {"cold": ("data_cold", "v"), "frozen": ("data_frozen", "v")},
        *(1, "green", Guard.TIER_ORDER, "cold-0"),
    ),
    "yellow": (masters("ooo"), 1, "yellow", ""),
    "yellow without its guard": (masters("ooo"), 1, "yellow", Guard.DEGRADED, "m-2"),
}
ECK_UNSEEN = [
    (masters("vvnvv"), 1, "yellow"),
    (masters("vvo"), 1, "yellow"),
    (masters("vvn"), 1, "yellow"),
    ({"m": ("master", "ooo"), "n": ("data", "ooooo")}, 2),
    (masters("o"),),
    (masters("on"),),
]


@pytest.mark.usefixtures("without_full_restart")
@pytest.mark.parametrize("name", [*ECK_CASES, *OWN_ECK_CASES])
def test_eck_deletes_first(name):
    *arguments, first = {**ECK_CASES, **OWN_ECK_CASES}[name]
    report = continued(search(*arguments))
    assert deleted_at_once(report.worst) == [f"x-es-{each}" for each in first.split()]


@pytest.mark.parametrize("arguments", ECK_UNSEEN)
def test_eck_answer_assumes_what_only_elasticsearch_knows(arguments):
    report = continued(search(*arguments))
    assert any("health and shards allow each restart" in each for each in warning_lines(report))


@pytest.mark.parametrize(
    ("states", "health", "outcome"),
    [("ooo", "red", "held"), ("ooo", "yellow", "held"), ("oou", "red", "completes")],
)
def test_eck_waits_for_health_unless_a_pod_that_it_replaces_explains_it(states, health, outcome):
    report = continued(search(masters(states), 1, health))
    waits = f"ECK restarts no Ready pod while the health is {health}"
    assert (report.outcome, report.cause == waits) == (outcome, outcome == "held")


def test_held_answer_names_the_end_of_the_wait_and_a_next_step():
    report = continued(search(masters("ooo"), 1, "red"))

    assert "once the cluster is green" in report.outlook
    assert [(row.label, "after the recovery" in row.text) for row in report.rows] == [
        ("Unsure", True)
    ]
    assert [fix.sentences[0] for fix in report.fixes] == [
        "Wait until Elasticsearch default/x is green, or find out why it is not."
    ]


@pytest.mark.parametrize(
    ("states", "health", "others", "assumed"),
    [
        ("ooo", "green", [], ["the applications that operators run stay healthy"]),
        ("ooo", "red", [], []),
        ("oou", "red", [], ["the health of Elasticsearch default/x recovers"]),
        (
            "ooo",
            "red",
            zalando("db", "1", "n1"),
            ["the other applications that operators run stay healthy"],
        ),
    ],
)
def test_list_does_not_assume_that_a_red_cluster_stays_healthy(states, health, others, assumed):
    report = simulate_all(cluster(search(masters(states), 1, health), others), choice(), options())

    assert warning_lines(report) == [f"Unsure: assumes that {each}." for each in assumed]


def test_bad_health_does_not_hide_a_deadlock():
    snapshot = cluster(search(masters("nnn"), 1, "yellow"))
    report = upgrade(snapshot, "x", requests=[("", {"cpu": "100"})])
    assert report.outcome == "stuck"
    assert any("the application recovers from yellow health" in w for w in warning_lines(report))


def test_full_restart_for_a_new_version_does_not_wait_for_health():
    assert len(deleted_at_once(continued(search(masters("vv"), 1, "red")).worst)) == 2


@pytest.mark.parametrize(
    ("off", "outcome"), [("a", "held"), (f"a, {Guard.UNHEALTHY}", "completes")]
)
def test_redaction_keeps_health_and_guards(off, outcome, tmp_path):
    objects = search(masters("ooo"), 1, "red", off)
    assert after_redaction(objects, tmp_path, "simulate-upgrade", "--all")["outcome"] == outcome


def tiers(count):
    sets = {"cold": "data_cold", "frozen": "data_frozen", "hot": "data_hot data_warm"}
    objects = [o for name, r in sets.items() for o in eck("x", "1", "n1", node_set=name, roles=r)]
    objects += eck("x", "1", *["n1"] * count, node_set="a", roles="master")
    return cluster(BIG, with_image(objects, "es:7.14.0"))


@pytest.mark.parametrize(
    ("image", "order"),
    [("es:7.15.0", "frozen-0 cold-0 hot-0"), ("mirror:5000/es:7.14.0", "cold-0 frozen-0 hot-0")],
)
def test_eck_goes_from_frozen_to_hot_only_for_a_new_version(image, order):
    report = upgrade(tiers(3), "elasticsearch/x", images=[("", image)])
    assert deleted(report.worst) == [f"x-es-{name}" for name in f"{order} a-2 a-1 a-0".split()]


def test_eck_waits_for_no_ready_pod_for_a_new_version_with_two_masters():
    report = upgrade(tiers(2), "elasticsearch/x", images=[("", "es:7.15.0")])
    assert deleted_at_once(report.worst) == ["x-es-cold-0", "x-es-frozen-0", "x-es-hot-0"]
    assert (len(deleted(report.worst)), report.worst.end_state.own_effect.lowest.min) == (5, 0)
    assert report.message.startswith("Unsafe: Elasticsearch default/x would have no Ready pod for")
    assert any(r.label == "Strategy" and "fewer than 3 masters" in r.text for r in report.rows)
    assert len(deleted_at_once(upgrade(tiers(2), "elasticsearch/x").worst)) == 1


@pytest.mark.parametrize(
    ("surge", "actual", "wanted", "allowed"),
    [(-1, 5, 6, 6), (0, 5, 5, 0), (1, 5, 5, 1), (2, 5, 5, 2), (2, 3, 5, 4), (6, 10, 5, 1)],
)
def test_eck_adds_pods_up_to_the_surge(surge, actual, wanted, allowed):
    assert max_pods_to_add(surge, actual, wanted) == allowed


@pytest.mark.parametrize(("budget", "peak"), [({}, 8), ({"maxSurge": 1}, 6), ({"maxSurge": 0}, 5)])
def test_eck_moves_pods_between_node_sets_within_its_budget(budget, peak):
    sets = eck("x", "1", *["n1"] * 4, node_set="a") + eck("x", "1", "n1", node_set="b")
    snapshot = cluster(BIG, sets, elasticsearch(**budget))
    (item,) = derive_operator_workloads(snapshot)
    run = rolled(
        snapshot, item.with_stateful_set_size("x-es-a", 1).with_stateful_set_size("x-es-b", 4)
    )
    counts = [5]
    for event in run.events:
        counts.append(counts[-1] + {"created": 1, "deleted": -1}.get(event.code, 0))
    assert run.complete
    assert max(counts) == peak


def test_eck_is_held_by_a_budget_of_zero():
    report = upgrade(cluster(BIG, eck("x", "1", *THREE), elasticsearch(maxUnavailable=0)), "x")
    assert (report.outcome, report.cause) == (
        "held",
        "updateStrategy.changeBudget.maxUnavailable is 0",
    )


def node_ids(run):
    return [int(name.rpartition("-")[2]) for name in deleted(run)]


def test_strimzi_takes_controllers_first_and_in_each_group_the_unready_pods():
    pools = (("broker", 0), ("broker controller", 3), ("controller", 6))
    pods = [p for r, n in pools for p in strimzi("x", "1", *THREE, pool=f"p{n}", first=n, roles=r)]
    for number in (1, 4, 7):
        not_ready(pods[number])
    report = upgrade(cluster(BIG, pods), "kafka/x")
    assert node_ids(report.worst) == [7, 4, 3, 5, 6, 8, 1, 0, 2]
    assert report.worst.end_state.own_effect.lowest.min == 6


def test_strimzi_replaces_stuck_outdated_pods_one_after_another():
    pods = strimzi("x", "100", *[""] * 5)
    report = upgrade(cluster(BIG, pods), "kafka/x", requests=[("", {"cpu": "1"})])
    assert (report.outcome, node_ids(report.worst)) == ("completes", [4, 3, 2, 1, 0])


@pytest.mark.parametrize(
    "reason", ["CrashLoopBackOff", "ImagePullBackOff", "ContainerCreating", "InvalidImageName"]
)
@pytest.mark.parametrize(("ready", "order"), [(True, [0, 1, 2, 3, 4]), (False, [4, 3, 2, 1, 0])])
def test_strimzi_replaces_outdated_pods_whose_container_waits(reason, ready, order):
    """Upstream's mock calls such pods Ready. Real ones are not, which reverses the order."""
    pods = strimzi("x", "1", *["n1"] * 5)
    for each in pods:
        each["status"]["conditions"] = [{"type": "Ready", "status": str(ready)}]
        each["status"]["containerStatuses"] = [
            {"name": "c", "state": {"waiting": {"reason": reason}}}
        ]
    report = upgrade(cluster(BIG, pods), "kafka/x")
    assert (report.outcome, node_ids(report.worst)) == ("completes", order)


def test_strimzi_touches_no_pod_after_a_stuck_new_one():
    report = upgrade(cluster(BIG, strimzi("x", "100", *[""] * 5)), "kafka/x")
    assert (report.outcome, node_ids(report.worst)) == ("stuck", [4])


def kafka(**annotations):
    item = resource("kafka.strimzi.io/v1", "Kafka", "x")
    item["metadata"]["annotations"] = annotations
    return item


def test_strimzi_resizes_in_place_where_the_node_has_room():
    objects = [node("n1"), node("n2"), node("n3"), pod("other", "2", on="n2")]
    objects += strimzi("x", "2", "n1", "n2")
    larger = [("", {"cpu": "3"})]
    in_place = kafka(**{"strimzi.io/in-place-resizing": "true"})
    report = upgrade(cluster(objects, in_place), "kafka/x", requests=larger)
    assert (report.outcome, node_ids(report.worst)) == ("completes", [1])
    assert any(r.label == "Strategy" and "1 pod in place" in r.text for r in report.rows)
    assert node_ids(upgrade(cluster(objects, kafka()), "kafka/x", requests=larger).worst) == [0, 1]


def test_every_order_of_the_replicas_begins_once():
    snapshot = cluster(BIG, cloudnative_pg("x", "1", *THREE, "n1"))
    new = with_restart(*derive_operator_workloads(snapshot))
    runs = [
        rolled(snapshot, new, choices=each) for each in rolled(snapshot, new).choices.alternatives()
    ]
    orders = [[e.pod.pod.name for e in run.events if e.code == "deleted"] for run in runs]
    assert sorted(orders) == [["x-2", "x-4", "x-3", "x-1"], ["x-3", "x-2", "x-4", "x-1"]]


def test_supervised_primary_holds_the_rollout():
    supervised = resource(
        "postgresql.cnpg.io/v1", "Cluster", "x", primaryUpdateStrategy="supervised"
    )
    report = upgrade(cluster(BIG, cloudnative_pg("x", "1", *THREE), supervised), "cluster/x")
    assert (report.outcome, deleted(report.worst)) == ("held", ["x-3", "x-2"])
    assert not any("was not read" in warning for warning in warning_lines(report))


def test_cloudnative_pg_replaces_no_pod_for_a_priority_class():
    snapshot = cluster(BIG, cloudnative_pg("x", "1", *THREE))
    (item,) = derive_operator_workloads(snapshot)
    spec = replace(item.template.spec, priority_class_name="system-node-critical")
    run = rolled(snapshot, item.with_template(replace(item.template, spec=spec)))
    assert (run.complete, list(run.events)) == (True, [])


def test_init_container_of_cloudnative_pg_shrinks_with_the_database():
    pods = cloudnative_pg("x", "100", "")
    pods[0]["spec"]["initContainers"] = [{**pods[0]["spec"]["containers"][0], "name": "bootstrap"}]
    assert (
        upgrade(cluster(BIG, pods), "cluster/x", requests=[("", {"cpu": "1"})]).outcome
        == "completes"
    )


@pytest.mark.parametrize(
    ("pods", "picks_up"), [(cloudnative_pg, True), (eck, True), (zalando, False), (unlisted, False)]
)
def test_rollback_replaces_the_pending_pod_only_with_some_operators(pods, picks_up):
    report = upgrade(cluster(BIG, pods("x", "1", *THREE)), "x", requests=[("", {"cpu": "100"})])
    assert (report.outcome, report.worst.undo.helps) == ("stuck", picks_up)


def test_cloudnative_pg_waits_for_a_pod_that_runs_and_is_not_ready():
    pods = cloudnative_pg("x", "1", *THREE)
    not_ready(pods[1])
    report = upgrade(cluster(BIG, pods), "cluster/x")
    assert (report.outcome, deleted(report.worst)) == ("stuck", [])
    assert report.fixes[0].codes == ("recreate-pods",)


def test_each_pod_keeps_its_size_role_and_claims():
    pods = strimzi("x", "3", "n1") + strimzi("x", "1", "n1", pool="c", first=1, roles="controller")
    pods[1]["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "c-1"}}]
    claim = resource("v1", "PersistentVolumeClaim", "c-1", volumeName="v")
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "v"}}
    snapshot = cluster(BIG, pods, claim, volume)
    (item,) = derive_operator_workloads(snapshot)
    spec = replace(item.template.spec, node_selector={"kubernetes.io/hostname": "n1"})
    run = rolled(snapshot, item.with_template(replace(item.template, spec=spec)))
    assert run.complete
    for live in run.pods:
        before = snapshot.all(type(live.pod))[live.key]
        assert live.uid != before.metadata.uid
        assert (live.pod.labels, live.pod.spec.volumes) == (before.labels, before.spec.volumes)
        assert live.pod.spec.containers == before.spec.containers
        assert live.pod.spec.node_selector == spec.node_selector
