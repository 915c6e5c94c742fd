"""A NodePool is changed for all pods that wait for it, and what Karpenter has begun counts."""

import json

import pytest

from tests.diagnosis.cards import parts_of
from tests.questions import ask
from tests.replay.autoscalers.node_pools import CAPACITY, NOW, TYPE, ZONE, item, node_pool

LIMIT, ENDS = "limits.cpu of NodePool web", "It will fix itself:"
ROOM = {"capacity": {"cpu": "4", "memory": "16Gi", "pods": "58"}}
ROOM["allocatable"] = {**ROOM["capacity"], "cpu": "3920m"}
LABELS = {"karpenter.sh/nodepool": "web", TYPE: "m5.xlarge", ZONE: "a", CAPACITY: "spot"}
SPEC = {"containers": [{"name": "c", "image": "a", "resources": {"requests": {"cpu": "3"}}}]}


def workload(waiting, selector=None):
    """A StatefulSet with one pod that runs on n1, and these that wait."""
    labels, spec = {"app": "web"}, {**SPEC, "nodeSelector": selector or {}}
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web", "controller": True}
    template = {"metadata": {"labels": labels}, "spec": spec}
    stated = {"selector": {"matchLabels": labels}, "template": template, "replicas": waiting + 1}
    stated["podManagementPolicy"] = "Parallel"
    yield item("StatefulSet", "web", "apps/v1", {"namespace": "default", "uid": "s"}, spec=stated)
    meta = {"namespace": "default", "labels": labels, "ownerReferences": [{**owner, "uid": "s"}]}
    old = {**meta, "creationTimestamp": "2026-01-01T11:00:00Z"}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    yield item("Pod", "web-0", meta=old, spec={**spec, "nodeName": "n1"}, status=status)
    unschedulable = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    status = {"phase": "Pending", "conditions": [unschedulable]}
    for number in range(1, waiting + 1):
        new = {**meta, "creationTimestamp": NOW}
        yield item("Pod", f"web-{number}", meta=new, spec=spec, status=status)


def event(kind, name, reason, message, at=NOW):
    about = {"kind": kind, "name": name, "namespace": "default" if kind == "Pod" else ""}
    body = {"reason": reason, "message": message, "lastTimestamp": at, "involvedObject": about}
    body |= {"type": "Warning", "source": {"component": "karpenter"}}
    return item("Event", f"{name}.{reason}", meta={"namespace": "default"}, **body)


def refusal(name):
    error = "insufficient capacity, InsufficientInstanceCapacity: There is no Spot capacity"
    return event("NodeClaim", name, "InsufficientCapacityError", error)


@pytest.fixture
def card(tmp_path):
    def run(objects, *question, taints=()):
        done = dict.fromkeys(("karpenter.sh/registered", "karpenter.sh/initialized"), "true")
        spec = {"providerID": "i", "taints": [{"key": k, "effect": "NoSchedule"} for k in taints]}
        node = item("Node", "n1", meta={"labels": LABELS | done}, spec=spec)
        zones = {"subnets": [{"zone": "a"}, {"zone": "b"}]}
        node_class = item("EC2NodeClass", "c", "karpenter.k8s.aws/v1", status=zones)
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps([{**node, "status": ROOM}, node_class, *objects]))
        question = question or ("why", "default/web-1")
        return parts_of(ask(*question, "-f", str(file), "--complete").out)

    return run


def test_limit_is_the_least_for_all_waiting_pods(card):
    found = card([node_pool(), *workload(3)])

    assert found.lacks({"1": f"{LIMIT} from 4 to 16", "1 Result": "adds 3 nodes"}) == []


def test_limit_is_raised_for_the_pods_that_waiting_does_not_help(card):
    found = card([node_pool(cpu=8), *workload(3)])

    assert found.lacks({"outlook": "1 of the 3", "1": f"{LIMIT} from 8 to 16"}) == []


def test_zone_and_limit_are_one_fix(card):
    found = card([node_pool(), *workload(2, {ZONE: "b"})])

    assert found.lacks({"1": ("zone b in NodePool web", f"{LIMIT} from 4 to 12")}) == []


def test_change_of_a_node_pool_is_made_in_its_source(card):
    tracked = {"argocd.argoproj.io/tracking-id": "pools:karpenter.sh/NodePool:kube-system/web"}

    found = card([node_pool(meta={"annotations": tracked}), *workload(1)])

    assert found.lacks({"1 In git": ("Argo CD application pools", "NodePool web")}) == []


@pytest.mark.parametrize(
    ("question", "fix"),
    [
        (("simulate-upgrade", "sts/web", "--replicas", "3"), "from 4 to 12"),
        (("simulate-drain", "n1"), "from 4 to 8"),
    ],
)
def test_simulation_changes_the_node_pool_and_adds_no_node_by_hand(card, question, fix):
    found = card([node_pool(), *workload(0)], *question)

    assert found["1"].endswith(f"{LIMIT} {fix}")
    assert "add " not in found["fixes"].lower()


def test_check_changes_the_node_pool_and_adds_no_node_by_hand(card, tmp_path):
    manifest = next(workload(1))
    manifest["metadata"] = {"name": "new", "namespace": "default"}
    (tmp_path / "new.json").write_text(json.dumps(manifest))

    found = card([node_pool(), *workload(0)], "check", str(tmp_path / "new.json"))

    assert found["1"].endswith(f"{LIMIT} from 4 to 12")
    assert "add " not in found["fixes"].lower()


def test_repeated_refusals_of_spot_lead_to_on_demand(card):
    found = card([node_pool(cpu=100), *workload(1), refusal("web-aaaaa"), refusal("web-bbbbb")])

    assert "no spot capacity" in found["verdict"]
    assert found.lacks({"1": ("on-demand", "NodePool web"), "1 Result": "adds 1 node"}) == []


def test_pod_that_karpenter_declines_after_a_refusal_needs_other_machines(card):
    declined = event(
        "Pod", "web-1", "FailedScheduling", "no instance type has the required offering"
    )

    found = card([node_pool(cpu=100), *workload(1), refusal("web-aaaaa"), declined])

    assert "InsufficientInstanceCapacity" in found["Reported"]
    assert "another instance type or zone" in found["1"]


def test_pool_that_is_not_ready_needs_its_node_class_repaired(card):
    pool = node_pool(cpu=100)
    pool["status"]["conditions"][1]["status"] = "False"

    found = card([pool, *workload(1)])

    assert "Repair the NodeClass of NodePool web" in found["1"]
    assert "kubectl get ec2nodeclass c -o yaml" in found["1 Check"]


def test_pool_without_conditions_shows_why_it_is_not_ready(card):
    pool = node_pool(cpu=100) | {"status": {}}

    assert "its status has no Ready condition" in card([pool, *workload(1)])["Autoscaler"]


def test_toleration_needs_no_second_step_if_the_autoscaler_then_adds_a_node(card):
    found = card([node_pool(cpu=100, taints=["team"]), *workload(1)], taints=["team"])

    assert not found["Then"]
    assert found.lacks({"1": "tolerate the taint team", "1 Result": "Karpenter adds"}) == []


def test_one_refusal_changes_nothing(card):
    assert ENDS in card([node_pool(cpu=100), *workload(1), refusal("web-aaaaa")])["outlook"]


def test_node_claim_under_way_is_named(card):
    meta = {"labels": LABELS, "creationTimestamp": NOW}
    claim = item("NodeClaim", "web-x", "karpenter.sh/v1", meta, status={"providerID": "j", **ROOM})

    found = card([node_pool(cpu=8), *workload(1), claim])

    assert ENDS in found["outlook"]
    assert found.lacks({"Autoscaler": ("NodeClaim web-x", "NodePool web", "m5.xlarge")}) == []


def test_promise_that_was_repeated_in_vain_is_not_the_future(card):
    promise = event("Pod", "web-1", "Nominated", "Pod should schedule on: nodeclaim/web-x")
    promise["metadata"]["creationTimestamp"] = "2026-01-01T11:20:00Z"

    found = card([node_pool(cpu=100), *workload(1), {**promise, "count": 20}])

    assert "20 times in 40m" in found["Autoscaler"]
    assert found["outlook"] == ""


@pytest.mark.parametrize(("count", "is_in_vain"), [(1, False), (3, True)])
@pytest.mark.parametrize("target", ["node/n1", "nodeclaim/web-x"])
def test_nomination_for_a_node_that_has_joined_promises_nothing(card, target, count, is_in_vain):
    status = {"providerID": "i", "nodeName": "n1", **ROOM}
    claim = item("NodeClaim", "web-x", "karpenter.sh/v1", {"labels": LABELS}, status=status)
    promise = event("Pod", "web-1", "Nominated", f"Pod should schedule on: {target}")

    found = card([node_pool(cpu=100), *workload(1), claim, {**promise, "count": count}])

    assert (
        "expects the pod on n1, which has joined and cannot take it" in found.text
    ) is is_in_vain
    assert ("Wait for the new node" in found["1"]) is not is_in_vain


def test_node_pool_that_reports_only_that_it_is_ready_adds_nodes(card):
    pool = node_pool(cpu=100) | {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}

    assert ENDS in card([pool, *workload(1)])["outlook"]


def test_limit_of_another_pool_is_not_spoken_of(card):
    message = (
        "Failed to schedule pod, all available instance types exceed limits for nodepool "
        "(NodePool=zoo); incompatible requirements, key topology.kubernetes.io/zone"
    )
    pools = node_pool(cpu=100), node_pool("zoo", cpu=0, taints=["zoo"])
    declined = event("Pod", "web-1", "FailedScheduling", message)

    found = card([*pools, *workload(1, {ZONE: "b"}), declined])

    assert found.lacks({"verdict": ("NodePool web", "zone b"), "Autoscaler": "only a"}) == []
    assert "zoo" not in found.text
    assert "limit" not in found.text


def test_limit_of_a_pool_that_would_not_take_the_pod_is_not_blamed(card):
    message = 'all available instance types exceed limits for nodepool: "web"'
    declined = event("Pod", "web-1", "FailedScheduling", message)

    found = card([node_pool(), *workload(1, {"group": "gone"}), declined])

    assert "limit" not in found["verdict"]


def test_maximum_of_the_second_autoscaler_is_not_blamed_if_its_group_does_not_suit(card):
    health = {"status": "Healthy", "cloudProviderTarget": 1, "maxSize": 1}
    status = {"autoscalerStatus": "Running", "nodeGroups": [{"name": "eks-db-1", "health": health}]}
    message = "pod didn't trigger scale-up: 1 max node group size reached"
    others = [
        item("Node", "db", meta={"labels": {"eks.amazonaws.com/nodegroup": "db"}}, status=ROOM),
        item(
            "ConfigMap",
            "cluster-autoscaler-status",
            meta={"namespace": "kube-system"},
            data={"status": json.dumps(status)},
        ),
        event("Pod", "web-1", "NotTriggerScaleUp", message),
    ]

    found = card([node_pool(cpu=100), *workload(1, {"group": "gone"}), *others])

    assert "limit" not in found["verdict"]


def test_quota_and_limit_are_raised_together(card):
    counts = {"hard": {"pods": "1"}, "used": {"pods": "1"}}
    quota = item("ResourceQuota", "team", meta={"namespace": "default"}, spec=counts, status=counts)
    stateful_set, running = workload(0)
    stateful_set["spec"]["replicas"] = 3

    found = card([node_pool(), quota, stateful_set, running], "why", "sts/web")

    assert found.lacks({"1": ("ResourceQuota team from 1 to 3", f"{LIMIT} from 4 to 12")}) == []


@pytest.mark.parametrize(("nominee", "is_refused"), [("web-bbbbb", True), ("other-bbbbb", False)])
def test_waiting_does_not_help_a_pod_whose_own_launches_are_refused(card, nominee, is_refused):
    nominated = event("Pod", "web-1", "Nominated", f"Pod should schedule on: nodeclaim/{nominee}")
    events = [refusal("web-aaaaa"), refusal("web-bbbbb"), nominated | {"type": "Normal"}]
    on_demand = json.loads(json.dumps(node_pool(cpu=64)).replace("spot", "on-demand"))

    found = card([on_demand, *workload(1), *events])

    assert ("the last launches of NodePool web failed" in found.text) is is_refused
    assert ("Wait for the new node" in found["1"]) is not is_refused


@pytest.mark.parametrize("wanted", ["web-v1", "wbe"])
def test_node_pool_with_a_near_name_comes_before_a_new_one(card, wanted):
    found = card([node_pool(cpu=100), *workload(1, {"karpenter.sh/nodepool": wanted})])

    assert found.lacks({"1": "karpenter.sh/nodepool=web instead", "1 Result": "Karpenter"}) == []


def test_node_pool_is_not_blamed_for_nodes_that_are_not_its_own(card):
    group = {"eks.amazonaws.com/nodegroup": "system"}
    full = {"allocatable": {"cpu": "4", "pods": "58"}}
    busy = item("Pod", "busy", meta={"namespace": "default"}, spec={**SPEC, "nodeName": "n2"})
    other = item("Node", "n2", meta={"labels": group}, status=full)

    found = card([node_pool(cpu=100), other, busy, *workload(1, group)])

    assert found["Autoscaler"].startswith("Karpenter does not manage the nodes")
    assert "NodePool" not in found.text


def test_request_that_no_node_can_meet_is_cut_only_to_the_size_of_a_new_one(card):
    small = {"name": "c", "resources": {"requests": {"cpu": "900m"}}}
    spec = {"containers": [small], "nodeName": "n1"}
    busy = item("Pod", "busy", meta={"namespace": "default"}, spec=spec)
    upgrade = "simulate-upgrade", "sts/web", "--requests", "c:cpu=4"

    found = card([node_pool(cpu=100), busy, *workload(0)], *upgrade)

    assert "+ cpu: 3900m" in found["fixes"]


def test_limit_is_the_second_cause_beside_a_missing_claim(card):
    objects = list(workload(1))
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "lost"}}
    objects[-1]["spec"] = objects[-1]["spec"] | {"volumes": [volume]}

    found = card([node_pool(), *objects])

    assert found.lacks({"Then": "at its cpu limit", "2": f"{LIMIT} from 4 to 8"}) == []


def test_new_architecture_is_taken_back_or_gets_a_node_pool(card, tmp_path):
    key, pool, new = "kubernetes.io/arch", node_pool(cpu=40), tmp_path / "new.json"
    rule = {"key": key, "operator": "In", "values": ["amd64"]}
    pool["spec"]["template"]["spec"]["requirements"].append(rule)
    new.write_text(json.dumps(next(workload(0, {key: "arm64"}))))

    found = card([pool, *workload(0)], "simulate-upgrade", "sts/web", "--to", str(new))

    assert found.lacks({"1": f"Remove {key}=arm64", "2 In git": "+ values: [arm64]"}) == []
