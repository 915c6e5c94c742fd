"""The In use row, and the fix that lowers a request which is not used."""

import json
import re

import pytest

from kschedx.input.files.settings_file import read_value
from tests.advice.cards import Card
from tests.questions import ask
from tests.screens import Screen, flat

WIKI = {"kind": "Deployment", "name": "wiki"}


class Cluster:
    """`example:idle`, in which only docs/wiki can spare enough."""

    def __init__(self, file):
        self.file, self.document = file, read_value("example:idle")
        self.items = self.document["items"]

    def of(self, app, *kinds):
        named = (each for each in self.items if each["metadata"]["name"].startswith(app))
        return [each for each in named if each["kind"] in kinds]

    def set_spec(self, app, resources=None, **fields):
        for item in self.of(app, "Deployment", "ReplicaSet", "Pod"):
            spec = item["spec"].get("template", item)["spec"]
            spec.update(fields)
            spec["containers"][0]["resources"].update(resources or {})

    def set_use(self, app, cpu):
        self.of(app, "PodMetrics")[0]["containers"][0]["usage"]["cpu"] = cpu

    def remove(self, app, *kinds):
        for item in self.of(app, *kinds):
            self.items.remove(item)

    def add(self, version, kind, **fields):
        metadata = {"name": "wiki", "namespace": "docs"}
        self.items.append({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})

    def add_hpa(self, resource, **target):
        metrics = [{"type": "Resource", "resource": {"name": resource, "target": target}}]
        spec = {"scaleTargetRef": WIKI, "maxReplicas": 5, "metrics": metrics}
        self.add("autoscaling/v2", "HorizontalPodAutoscaler", spec=spec)

    def add_vpa(self, bound, mode="Off", conditions=(), **policy):
        policies = {"containerPolicies": [{"containerName": "*", **policy}]}
        spec = {"targetRef": WIKI, "updatePolicy": {"updateMode": mode}, "resourcePolicy": policies}
        found = [{"containerName": "wiki", "upperBound": bound}]
        status = {"recommendation": {"containerRecommendations": found}}
        status["conditions"] = [{"type": name, "status": "True"} for name in conditions]
        self.add("autoscaling.k8s.io/v1", "VerticalPodAutoscaler", spec=spec, status=status)

    def set_ready(self, **fields):
        self.of("wiki", "Pod")[0]["status"]["conditions"][0].update(fields)

    def fill_memory(self):
        for app, memory in (("wiki", "12Gi"), ("web", "1Gi"), ("search", "13Gi"), ("check", "8Gi")):
            self.set_spec(app, {"requests": {"memory": memory}})
        self.remove("search", "PodMetrics")

    def scale_web(self):
        """Let a fourth pod of web wait, instead of checkout."""
        pod = json.loads(json.dumps(self.of("web", "Pod")[0]))
        pod["metadata"].update(name="web-7d4b8-new", uid="new")
        pod["spec"]["nodeName"], pod["status"] = "", self.of("checkout", "Pod")[0]["status"]
        self.items.append(pod)
        self.remove("checkout", "Deployment", "ReplicaSet", "Pod")
        for item in self.of("web", "Deployment", "ReplicaSet"):
            item["spec"]["replicas"] = 4

    def text(self, app="checkout", *options):
        self.file.write_text(json.dumps(self.document))
        return ask("why", f"deploy/{app}", "-n", "shop", "-f", str(self.file), *options).out

    def fix(self, words, app="checkout"):
        return next((f for f in Screen.of(self.text(app)).fixes if words in f.action), None)


@pytest.fixture
def idle(tmp_path):
    return Cluster(tmp_path / "cluster.json")


def test_idle_neighbour_gives_up_what_its_own_rollout_needs(idle):
    screen = Screen.of(idle.text())

    assert screen.rows["In use"] == "Deployment docs/wiki uses 20m of its 2500m cpu"
    first = screen.fixes[0]
    assert first.action == "Lower the cpu request of Deployment docs/wiki from 2500m to 500m"
    assert "one short sample" in first.rows["Unsure"]
    assert "kubectl top pods -n docs -l app=wiki" in first.rows["Check"]
    assert "room for an extra pod" in first.rows["Note"]


def test_cut_that_no_surge_deepens_has_no_note(idle):
    idle.of("wiki", "Deployment")[0]["spec"]["strategy"] = {"type": "Recreate"}

    assert "Note" not in idle.fix("docs/wiki from 2500m to 1800m").rows


def test_holder_of_little_room_is_not_named(idle):
    idle.set_use("wiki", "2400m")
    idle.set_spec("checkout", {"requests": {"cpu": "3"}})

    rows = Screen.of(idle.text()).rows

    assert "In use" not in rows
    assert "requested on apps-1" in flat(idle.text("checkout", "--details"))
    assert "docs/wiki" in rows["Used by"]


def test_question_is_about_the_holder_in_the_row(idle):
    for app, memory in (("wiki", "10Gi"), ("web", "1Gi"), ("search", "13Gi"), ("check", "8Gi")):
        idle.set_spec(app, {"requests": {"memory": memory}})
    idle.of("search", "PodMetrics")[0]["containers"][0]["usage"]["memory"] = "10Mi"

    row = Screen.of(idle.text()).rows["In use"]

    assert row.startswith("Deployment search uses")
    assert "docs/wiki" in row
    assert "Deployment search" in idle.fix("ind out whether").action


def test_row_is_shown_beside_a_cordoned_node(idle):
    node = json.loads(json.dumps(idle.of("apps-1", "Node")[0]).replace("apps-1", "apps-3"))
    idle.items.append(node | {"spec": {"unschedulable": True}})

    text = idle.text()

    assert "apps-3 is cordoned" in text
    assert "docs/wiki uses 20m" in Screen.of(text).rows["In use"]


def test_page_has_the_row(idle):
    assert "In use</dt><dd>Deployment docs/wiki uses 20m" in idle.text("checkout", "-o", "html")


def test_row_counts_only_pods_with_metrics(idle):
    idle.remove("wiki", "PodMetrics")

    row = " ".join(idle.text("checkout", "--details").split())

    assert "390m of the 1000m cpu requested on apps-1, not counting 1 pod without metrics" in row


def test_neighbour_without_room_for_a_surge_states_its_downtime(idle):
    idle.set_use("wiki", "400m")

    fix = idle.fix("docs/wiki")

    assert fix.action.endswith("to 1800m, with maxSurge 0 and maxUnavailable 1")
    assert "down" in fix.rows["Harm"]


GUARDS = {
    "busy": lambda c: c.set_use("wiki", "1000m"),
    "no metrics": lambda c: c.remove("wiki", "PodMetrics"),
    "young": lambda c: c.set_ready(lastTransitionTime="2026-03-01T12:21:00Z"),
    "not ready": lambda c: c.set_ready(status="False"),
    "critical": lambda c: c.set_spec("wiki", priority=2_000_000_000),
    "hpa": lambda c: c.add_hpa("cpu", averageUtilization=80),
    "vpa sets it": lambda c: c.add_vpa({"cpu": "100m"}, "Recreate"),
    "high bound": lambda c: c.add_vpa({"cpu": "2"}),
}
HARMLESS = {
    "hpa on memory": lambda c: c.add_hpa("memory", averageUtilization=80),
    "hpa on a value": lambda c: c.add_hpa("cpu", averageValue="1"),
    "vpa sets memory": lambda c: c.add_vpa({}, "Recreate", controlledResources=["memory"]),
    "higher limit": lambda c: c.set_spec("wiki", {"limits": {"cpu": "4"}}),
    "minimum": lambda c: c.add(
        "v1", "LimitRange", spec={"limits": [{"type": "Container", "min": {"cpu": "200m"}}]}
    ),
}


@pytest.mark.parametrize("name", GUARDS | HARMLESS)
def test_request_is_lowered_only_on_evidence(idle, name):
    (GUARDS | HARMLESS)[name](idle)

    assert bool(idle.fix("docs/wiki")) == (name in HARMLESS)


@pytest.mark.parametrize("bound", [{"memory": "2Gi"}, {"cpu": "300m"}], ids=["memory", "limit"])
def test_risky_cut_needs_an_uncapped_upper_bound(idle, bound):
    if "memory" in bound:
        idle.fill_memory()
    else:
        idle.set_spec("wiki", {"limits": {"cpu": "2500m"}})
    assert "ind out whether" in idle.fix("docs/wiki").action

    idle.add_vpa(bound, maxAllowed=bound)
    assert "ind out whether" in idle.fix("docs/wiki").action

    idle.remove("wiki", "VerticalPodAutoscaler")
    idle.add_vpa(bound)
    assert "--requests=" in idle.fix("docs/wiki").rows["Run"]


def test_own_request_follows_its_busiest_pod(idle):
    idle.scale_web()
    idle.set_spec("wiki", {"requests": {"cpu": "2200m"}})
    assert "if the app" not in idle.fix("request of Deployment web", "web").action

    idle.set_use("web", "900m")
    assert idle.fix("request of Deployment web", "web") is None
    assert "request-is-in-use" in idle.text("web", "-o", "json")

    idle.remove("", "PodMetrics")
    assert "if the app" in idle.fix("request of Deployment web", "web").action
    assert "kubectl top pods -n shop -l app=web" in idle.text("web", "--details")


def test_neighbour_is_changed_where_it_is_deployed_from(idle):
    metadata = idle.of("wiki", "Deployment")[0]["metadata"]
    metadata["labels"]["app.kubernetes.io/managed-by"] = "Helm"
    metadata["annotations"] = {"meta.helm.sh/release-name": "handbook"}

    assert "Helm release handbook" in idle.fix("docs/wiki").rows["In git"]


def test_neighbour_that_argo_cd_heals_is_not_patched(idle):
    mark = {"argocd.argoproj.io/tracking-id": "wiki:apps/Deployment:docs/wiki"}
    idle.of("wiki", "Deployment")[0]["metadata"]["annotations"] = mark
    heals = {"syncPolicy": {"automated": {"selfHeal": True}}}
    idle.add("argoproj.io/v1alpha1", "Application", spec=heals)

    rows = idle.fix("docs/wiki").rows

    assert "Argo CD application wiki" in rows["In git"]
    assert "Run" not in rows


def test_neighbour_of_an_operator_is_changed_in_its_resource(idle):
    owner = {"apiVersion": "example.com/v1", "kind": "Wiki", "name": "wiki", "controller": True}
    idle.of("wiki", "Deployment")[0]["metadata"]["ownerReferences"] = [owner]

    rows = idle.fix("docs/wiki").rows

    assert "custom resource Wiki" in rows["In git"]
    assert "cpu: 500m" in rows["In git"]
    assert "Run" not in rows


def test_known_resource_of_a_neighbour_is_patched(idle):
    version, kind = "rabbitmq.com/v1beta1", "RabbitmqCluster"
    owner = {"apiVersion": version, "kind": kind, "name": "wiki", "controller": True}
    idle.of("wiki", "Deployment")[0]["metadata"]["ownerReferences"] = [owner]
    for item in idle.of("wiki", "Deployment", "ReplicaSet", "Pod"):
        item["spec"].get("template", item)["spec"]["containers"][0]["name"] = "rabbitmq"
    idle.of("wiki", "PodMetrics")[0]["containers"][0]["name"] = "rabbitmq"
    idle.add(version, kind, spec={"resources": {"requests": {"cpu": "2500m"}}})

    command = idle.fix("docs/wiki").rows["Run"]

    assert command.startswith("kubectl patch rabbitmqcluster")
    assert "-n docs" in command


@pytest.mark.parametrize(
    ("condition", "is_cut"),
    [
        ("RecommendationProvided", True),
        ("NoPodsMatched", False),
        ("ConfigUnsupported", False),
        ("LowConfidence", False),
    ],
)
def test_bound_that_its_autoscaler_doubts_permits_no_cut_of_memory(idle, condition, is_cut):
    idle.fill_memory()
    idle.add_vpa({"memory": "2Gi"}, conditions=[condition])

    assert bool(idle.fix("Lower the memory")) == is_cut
    assert bool(idle.fix("ind out whether")) != is_cut


def test_highest_bound_of_several_autoscalers_counts(idle):
    idle.fill_memory()
    idle.add_vpa({"memory": "3Gi"})
    idle.items[-1]["metadata"]["name"] = "z"
    idle.add_vpa({"memory": "2Gi"})

    assert "VerticalPodAutoscaler z recommends at most 3Gi" in " ".join(idle.text().split())


def test_bound_permits_no_cut_of_memory_after_an_oom_kill(idle):
    idle.fill_memory()
    idle.add_vpa({"memory": "2Gi"})
    killed = {"terminated": {"reason": "OOMKilled", "exitCode": 137}}
    status = {"name": "wiki", "ready": True, "restartCount": 1, "lastState": killed}
    idle.of("wiki", "Pod")[0]["status"]["containerStatuses"] = [status]

    assert idle.fix("Lower the memory") is None
    assert idle.fix("ind out whether")


def test_row_for_the_whole_pod_is_not_added_to_its_containers(idle):
    rows = idle.of("wiki", "PodMetrics")[0]["containers"]
    rows.append(rows[0] | {"name": ""})

    assert "docs/wiki uses 20m of" in Screen.of(idle.text()).rows["In use"]


def test_idle_neighbour_makes_room_for_a_restart():
    restart = "kubectl rollout restart deployment/web -n shop"

    answer = ask("try", "-f", "example:idle", "-o", "json", restart)

    fix = Card.of(answer.out).fix("lower-other-request")
    assert fix.action == "Lower the cpu request of Deployment docs/wiki from 2500m to 500m"
    assert fix.is_complete


def test_drain_that_lacks_room_has_the_row():
    screen = Screen.of(ask("simulate-drain", "apps-2", "-f", "example:idle").out)

    assert "Deployment docs/wiki uses 20m of its 2500m" in screen.rows["In use"]


@pytest.mark.parametrize("cpu", ["3", "30"], ids=["no room", "larger than any node"])
def test_raised_request_stands_beside_its_own_use(cpu):
    change = f"kubectl set resources deployment/web -n shop --requests=cpu={cpu}"

    row = Screen.of(ask("try", "-f", "example:idle", change).out).rows["In use"]

    assert row.startswith("its running pods use up to")
    assert "and the new one requests 3" in row
    # Even with its earlier request, an extra pod needs the room that wiki holds.
    assert ("wiki" in row) == (cpu == "3")


def test_no_bystander_is_named_if_the_earlier_request_would_fit(idle):
    idle.set_spec("web", {"requests": {"cpu": "400m"}})
    idle.remove("checkout", "Deployment", "ReplicaSet", "Pod")
    idle.text("web")
    change = "kubectl set resources deployment/web -n shop --requests=cpu=2500m"

    row = Screen.of(ask("try", "-f", str(idle.file), change).out).rows["In use"]

    assert row == "its running pods use up to 390m cpu, and the new one requests 2500m"


def test_own_oversized_request_is_in_the_row_like_its_fix(idle):
    idle.scale_web()
    idle.set_spec("wiki", {"requests": {"cpu": "2200m"}})

    assert "Deployment web" in Screen.of(idle.text("web")).rows["In use"]


def test_failed_metrics_still_allow_the_earlier_request(idle):
    idle.set_spec("web", {"requests": {"cpu": "400m"}})
    idle.remove("checkout", "Deployment", "ReplicaSet", "Pod")
    idle.remove("", "PodMetrics")
    annotations = idle.document.setdefault("metadata", {}).setdefault("annotations", {})
    annotations["kschedx.io/unread"] = "PodMetrics"
    idle.text("web")
    container = {"name": "web", "image": "web:2", "resources": {"requests": {"cpu": "3"}}}
    patch = json.dumps({"spec": {"template": {"spec": {"containers": [container]}}}})
    change = f"kubectl patch deployment/web -n shop -p '{patch}'"

    screen = Screen.of(ask("try", "-f", str(idle.file), change).out)

    assert screen.rows["In use"].startswith("not known")
    amounts = re.findall(r"from 3000m to (\d+)m", " ".join(fix.action for fix in screen.fixes))
    assert min(map(int, amounts)) == 400
    assert any(fix.action.endswith("from 3000m to 400m") for fix in screen.fixes)
