"""The title, the result and the commands of a fix agree with what it does."""

import json

import pytest

from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.remedy_kinds import RemedyKind
from tests.advice.cards import tried
from tests.lines import fix_sentences
from tests.questions import answer_to, ask_about
from tests.replay.autoscalers.node_pools import item
from tests.replay.simulate import clusters
from tests.replay.simulate.clusters import Raw, daemon_set, deployment, node, pod
from tests.screens import Screen

DEFAULT = {"namespace": "default"}
TERM = {
    "topologyKey": "kubernetes.io/hostname",
    "labelSelector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]},
}
APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [TERM]}}


@pytest.fixture
def fixes(tmp_path):
    def find(objects: list[Raw], target: str = "p") -> dict[str, Raw]:
        """Return the fixes by the codes of their steps."""
        report = json.loads(ask_about(tmp_path, objects, "why", target, "-o", "json").out)
        items = report["explanations"][0]["fixes"]["items"]
        return {" ".join(step["code"] for step in fix["steps"]): fix for fix in items}

    return find


def tainted(raw: Raw) -> Raw:
    return raw | {"spec": {"taints": [{"key": "team", "effect": "NoSchedule"}]}}


def test_fix_that_schedules_the_provisioner_gets_the_pod_its_volume(fixes):
    disk = {"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}
    objects = [
        tainted(node("n1")),
        *deployment("local-path-provisioner", "1", ""),
        item("StorageClass", "disk", "storage.k8s.io/v1", **disk),
        item("PersistentVolumeClaim", "data", meta=DEFAULT, spec={"storageClassName": "disk"}),
        pod("p", "1", volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]),
    ]

    found = fixes(objects)

    assert found["remove-taint"]["complete"]
    assert found["add-toleration"]["rule"] == "whole"


@pytest.mark.parametrize(("rule", "is_enough"), [({}, True), (APART, False)])
def test_narrower_anti_affinity_is_no_fix_if_the_other_pod_has_the_rule_too(fixes, rule, is_enough):
    other = deployment("hook", "1", "n1", affinity=rule)

    found = fixes([node("n1"), *other, *deployment("web", "1", "", affinity=APART)], "deploy/web")

    assert ("narrow-anti-affinity" in found) is is_enough
    assert is_enough or "its own anti-affinity" in found["manual-step"]["action"]


def test_removed_selector_has_the_value_that_the_pod_states(fixes):
    key = "node.kubernetes.io/instance-type"
    nodes = [node("n1", "1", labels={key: "n1-standard-2"}), node("n2", labels={key: "e2-big"})]

    found = fixes([*nodes, pod("p", "5", nodeSelector={key: "n1-standard-16"})])

    assert "=n1-standard-16 from" in found["drop-node-selector lower-request"]["action"]
    assert "n1-standard-16 may have less" in " ".join(fix_sentences(found["add-node"]))


def test_taint_of_a_whole_pool_reserves_its_nodes(fixes):
    pool = {"eks.amazonaws.com/nodegroup": "pci"}
    nodes = [tainted(node(name, labels=pool)) for name in ("n1", "n2")]

    removal = fixes([*nodes, pod("p", "1", nodeSelector=pool)])["remove-taint"]

    assert (removal["remedyKind"], removal["isDetail"]) == ("borrow-nodes", True)


def test_fewer_devices_are_never_a_slight_cut():
    assert LowerRequest("cpu", 8, 7, "c").remedy is RemedyKind.REQUEST_BIT_LOWER
    assert LowerRequest("nvidia.com/gpu", 8, 7, "c").remedy is RemedyKind.REQUEST_MUCH_LOWER


def test_command_that_scales_patches_the_autoscaler(fixes):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"scaleTargetRef": target, "minReplicas": 1, "maxReplicas": 2}
    scaler = item("HorizontalPodAutoscaler", "web", "autoscaling/v2", DEFAULT, spec=spec)

    found = fixes([node("n1"), scaler, *deployment("web", "3", "n1", "")], "deploy/web")

    (step,) = found["reduce-replicas"]["steps"]
    assert step["command"].startswith("kubectl patch horizontalpodautoscaler/web ")
    assert '{"maxReplicas":1}' in step["command"]


@pytest.mark.parametrize(("case", "forbids"), [("too-large", False), ("held-by-pending-job", True)])
def test_deleted_job_of_a_cron_job_is_started_again(case, forbids):
    fix = Screen.of(answer_to(f"reports/cron-job-{case}").out).fixes[0]

    assert "kubectl create job" in fix.commands[-1]
    assert ("Wait" in fix.rows) is forbids


def test_daemon_that_takes_most_of_a_node_is_named(tmp_path):
    daemons = [*daemon_set("big", "3", "n1"), *daemon_set("small", "100m", "n1")]

    answer = ask_about(tmp_path, [node("n1"), *daemons, pod("p", "2")], "why", "p")

    assert "mostly DaemonSet big" in Screen.of(answer.out).rows["Used by"]


def test_new_pods_that_would_fit_anyway_are_not_called_waiting():
    """The node has room for two of the four new pods."""
    items = [clusters.node("n1", "4"), *clusters.deployment("web", "1", "n1", "n1")]

    card = tried(items, "kubectl scale deployment/web --replicas=6")

    assert "all 4 new pods are scheduled" in card.fix("add-node").text
