"""With one namespace, `try` and `check` doubt `room`, and `placement` only for a new need."""

import copy
import json
from pathlib import Path

import pytest

from tests.changes.detection.manifests import cron_job, deployment, manifest, named, running, saved
from tests.changes.detection.recordings import merged
from tests.grid.cells import cell_named
from tests.unread.tenant_server import TenantServer

HOSTNAME = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
TOLERATION = {"key": "dedicated", "value": "apps", "effect": "NoSchedule"}
USUAL = {"nodeSelector": {"pool": "apps"}, "tolerations": [TOLERATION]}
SELF = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": "new"}}}
APART = {"affinity": {"podAntiAffinity": {REQUIRED: [SELF]}}}
GATE = "--fail-on", "risk", "--accept", "room"


def app(container=(), replicas=1, **pod):
    return deployment(container, replicas, **USUAL | pod)


def release(container=(), replicas=1, **pod):
    return app({"image": "app:2", **dict(container)}, replicas, **pod)


def other(container=(), **pod):
    return named(app(container, **pod), "other")


def requests(**amounts):
    return {"resources": {"requests": amounts}}


def in_pools(*alternatives):
    expressions = ({"key": "pool", "operator": "In", "values": pools} for pools in alternatives)
    terms = [{"matchExpressions": [expression]} for expression in expressions]
    affinity = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}
    return {"nodeSelector": {}, "affinity": affinity}


def spread(when):
    return {"topologySpreadConstraints": [SELF | {"maxSkew": 1, "whenUnsatisfiable": when}]}


def recreated(item):
    return merged(item, ["spec", "strategy"], {"type": "Recreate"})


def cron(container=(), **pod):
    path = ["spec", "jobTemplate", "spec", "template", "spec"]
    stored = {"schedulerName": "default-scheduler", "terminationGracePeriodSeconds": 30}
    return merged(cron_job(container), path, USUAL | stored | {"securityContext": {}} | pod)


def server_with(folder, *items, everywhere=()):
    """Return a server with a running pod of each Deployment, for the owner of namespace prod."""
    objects = json.loads(Path(running(folder, *items)[1]).read_text())["items"]
    objects[0]["metadata"]["labels"] = {"pool": "apps", HOSTNAME: "n1"}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "prod"}}
    account = manifest("v1", "ServiceAccount", "default")
    return TenantServer([*objects, namespace, account], ["prod"], everywhere)


def answers(server, folder, item, *options):
    """Return the answers of `try` and `check` about the apply of a manifest."""
    file = saved(folder, item)
    questions = (
        ("try", "--no-fixes", *options, "-"),
        ("check", "--no-config", "--allow-empty", *options, file),
    )
    script = f"kubectl apply -f {file}"
    return [server.ask(folder, *each, script=script, namespace="prod") for each in questions]


def doubts_in(answer):
    assert answer.out, answer.err
    doubts = json.loads(answer.out)["assessment"]["doubts"]
    assert len({doubt["code"] for doubt in doubts}) == len(doubts), doubts
    return {doubt["code"]: doubt["message"] for doubt in doubts}


ONLY_ROOM = {
    "image": (app(), release()),
    "more-replicas": (app(), app(replicas=3)),
    "lower-request": (app(), release(requests(cpu="5m"))),
    "higher-limit": (app(), app({"resources": {"requests": {"cpu": "10m"}, "limits": {"cpu": 4}}})),
    "no-selector": (app(), app(nodeSelector={})),
    "linux": (app(), app(nodeSelector={"pool": "apps", "kubernetes.io/os": "linux"})),
    "wider-affinity": (app(), app(**in_pools(["apps", "spot"]))),
    "another-alternative": (app(), app(**in_pools(["apps"], ["spot"]))),
    "wider-toleration": (app(), app(tolerations=[{"operator": "Exists"}])),
    "preferred-spread": (app(), app(**spread("ScheduleAnyway"))),
    "apart-without-surge": (recreated(app(**APART)), recreated(release(**APART))),
    "new-workload": (app(), other(requests(cpu="1", memory="2Gi"))),
    "new-workload-elsewhere": (app(), other(nodeSelector={}, tolerations=[])),
    "new-workload-as-large": (app(requests(cpu="3")), other(requests(cpu="3"))),
    "cron-job": (cron(), cron({"image": "app:2"})),
}
PLACEMENT = {
    "selector": (app(), app(nodeSelector={"pool": "aps"}), "label pool=aps", "ask for pool=apps"),
    "lost-alternative": (
        app(**in_pools(["apps"], ["spot"])),
        app(**in_pools(["spot"])),
        "label pool=spot",
        "ask for pool=apps and pool=spot",
    ),
    "request": (app(), app(requests(cpu="20m")), "20m cpu", "request 10m"),
    "gpu": (app(), app({"resources": {"limits": {"a.io/gpu": 1}}}), "1 GPU", "request none"),
    "toleration": (app(), app(tolerations=[]), "taint dedicated=apps:NoSchedule", "tolerate"),
    "anti-affinity": (app(), app(**APART), f"anti-affinity by {HOSTNAME}", "have none"),
    "spread": (app(), app(**spread("DoNotSchedule")), "spread constraint", "have none"),
    "host-network": (
        app({"ports": [{"containerPort": 80}]}),
        app({"ports": [{"containerPort": 80}]}, hostNetwork=True),
        "host port 80",
        "have none",
    ),
    "priority": (app(), app(priorityClassName="hi"), "PriorityClass hi", "have none"),
    "runtime": (app(), app(runtimeClassName="kata"), "RuntimeClass kata", "have none"),
    "node-name": (app(), app(nodeName="n7"), "nodeName n7", "differ"),
    "more-apart": (app(**APART), app(replicas=4, **APART), "4 places", "take 1"),
    "surge-apart": (recreated(app(**APART)), release(**APART), "a spare place", "take 1"),
    "new-selector": (app(), other(nodeSelector={"pool": "aps"}), "pool=aps", "ask for pool=apps"),
    "new-without-toleration": (app(), other(tolerations=[]), "taint dedicated", "tolerate"),
    "new-and-large": (app(), other(requests(memory="512Gi")), "512Gi memory", "request none"),
    "cron-job": (cron(), cron(nodeSelector={"pool": "aps"}), "pool=aps", "ask for pool=apps"),
}


@pytest.mark.parametrize("name", ONLY_ROOM)
def test_pods_like_the_running_ones_need_only_room(name, tmp_path):
    old, new = ONLY_ROOM[name]

    for answer in answers(server_with(tmp_path, old), tmp_path, new, "-o", "json"):
        assert list(doubts_in(answer)) == ["room"]


@pytest.mark.parametrize("name", PLACEMENT)
def test_a_new_need_is_named_with_both_values(name, tmp_path):
    old, new, needed, earlier = PLACEMENT[name]

    for answer in answers(server_with(tmp_path, old), tmp_path, new, "-o", "json"):
        doubts = doubts_in(answer)
        first_sentence, _, second = doubts["placement"].partition(". The ")
        assert set(doubts) == {"placement", "room"}
        assert needed in first_sentence
        assert earlier in second


@pytest.mark.parametrize("item", [app(), cron()], ids=["deployment", "cron-job"])
def test_a_change_without_a_new_pod_is_ok(item, tmp_path):
    labelled = merged(item, ["metadata", "labels"], {"team": "a"})

    for answer in answers(server_with(tmp_path, item), tmp_path, labelled, "-o", "json"):
        assert json.loads(answer.out)["assessment"]["verdict"] == "ok", answer.out


def test_room_covers_the_network_policies_of_other_namespaces(tmp_path):
    service = manifest("v1", "Service", spec={"selector": {"app": "new"}, "ports": [{"port": 80}]})
    client = other({"env": [{"name": "URL", "value": "http://new.prod.svc:80"}]})

    for answer in answers(server_with(tmp_path, app(), service), tmp_path, client, "-o", "json"):
        assert list(doubts_in(answer)) == ["room"]


def test_the_successor_of_a_deleted_pod_needs_room(tmp_path):
    script = "kubectl delete pod -n prod new-5d8f7b6c9-x7k2p"

    answer = server_with(tmp_path, app()).ask(
        tmp_path, "try", "-o", "json", "-", script=script, namespace="prod"
    )

    assert list(doubts_in(answer)) == ["room"]


def test_a_larger_default_of_a_limit_range_is_a_new_need(tmp_path):
    limit = {"type": "Container", "defaultRequest": {"memory": "64Gi"}}
    limits = manifest("v1", "LimitRange", spec={"limits": [limit]})

    for answer in answers(server_with(tmp_path, app()), tmp_path, limits, "-o", "json"):
        assert "64Gi memory" in doubts_in(answer)["placement"]


def test_the_gate_passes_a_release_and_stops_a_mistyped_selector(tmp_path):
    server = server_with(tmp_path, app())

    passed = answers(server, tmp_path, release(), *GATE)
    stopped = answers(server, tmp_path, release(nodeSelector={"pool": "aps"}), *GATE)

    assert [answer.code for answer in (*passed, *stopped)] == [0, 0, 1, 1]
    assert " ".join(stopped[0].out.split()).startswith(
        "Not checked: nothing in namespace prod stands in the way, but the new pods of Deployment "
        "prod/new need a node with the label pool=aps, and you may not read nodes. "
        "The running pods ask for pool=apps."
    )


@pytest.mark.parametrize(("pool", "code"), [("apps", 0), ("aps", 1)])
def test_the_settings_can_hold_the_gate(pool, code, tmp_path):
    (settings := tmp_path / ".kschedx.yaml").write_text("check: {failOn: risk, accept: [room]}")
    file = saved(tmp_path, release(nodeSelector={"pool": pool}))

    answer = server_with(tmp_path, app()).ask(
        tmp_path, "check", "--config", str(settings), file, namespace="prod"
    )

    assert answer.code == code, answer


@pytest.mark.parametrize(
    ("new", "verdict", "doubts"),
    [
        (app(nodeSelector={"pool": "aps"}), "stuck", []),
        (app(requests(cpu="9")), "stuck", []),
        (app(requests(cpu="2")), "not-checked", ["room"]),
        (app(priorityClassName="hi"), "not-checked", ["placement", "room"]),
    ],
    ids=["selector", "too-large", "larger", "class"],
)
def test_readable_nodes_decide_selectors_and_sizes(new, verdict, doubts, tmp_path):
    server = server_with(tmp_path, app(), everywhere=["nodes"])

    for answer in answers(server, tmp_path, new, "-o", "json"):
        assert json.loads(answer.out)["assessment"]["verdict"] == verdict
        assert list(doubts_in(answer)) == doubts


STRATEGY_PATCH = """kubectl patch deploy/orders -p '{"spec":{"strategy":{"rollingUpdate":%s}}}'"""


@pytest.mark.parametrize("everywhere", [(), ("nodes",)])
@pytest.mark.parametrize(
    ("script", "clause"),
    [
        ("kubectl create pdb some --selector=app=orders --max-unavailable=1", "evicted pods find"),
        ("kubectl create pdb some --selector=app=orders --max-unavailable=3", None),
        (STRATEGY_PATCH % '{"maxSurge":2,"maxUnavailable":0}', "needs room for an extra pod"),
        (STRATEGY_PATCH % '{"maxSurge":0,"maxUnavailable":1}', None),
    ],
)
def test_room_is_a_doubt_if_a_later_drain_or_rollout_needs_it(script, clause, everywhere, tmp_path):
    cell = cell_named("over-quota.deployment")
    items = [copy.deepcopy(it) for it in cell.before["items"] if it["kind"] != "ResourceQuota"]
    for pod in (it for it in items if it["kind"] == "Pod" and "orders" in it["metadata"]["name"]):
        pod["spec"]["nodeName"] = "node-0"
    server = TenantServer(items, [cell.space], everywhere)

    answer = server.ask(tmp_path, "try", "-o", "json", *GATE, script, namespace=cell.space)

    found = {code: clause in message for code, message in doubts_in(answer).items()}
    assert (answer.code, found) == (0, {"room": True} if clause else {})
