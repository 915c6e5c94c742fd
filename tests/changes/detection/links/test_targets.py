"""Budgets, monitors, autoscalers, bindings and claims that lose their other end are a Caution."""

import pytest

from tests.changes.detection.links.app import Case
from tests.changes.detection.links.fix_law import assert_fix_1_mends
from tests.changes.detection.manifests import (
    both_reports,
    deployment,
    manifest,
    messages,
    named,
    running,
    saved,
)
from tests.changes.detection.recordings import merged, report_of, tried
from tests.questions import ask

LABELS = ["spec", "template", "metadata", "labels"]
SIDECAR = {"name": "proxy", "image": "proxy:1", "restartPolicy": "Always"}
NO_CPU = {"resources": {"requests": {"memory": "64Mi"}}}


def app(container=(), tier="front", port="metrics", replicas=1, **pod):
    container = {"ports": [{"name": port, "containerPort": 9102}], **dict(container)}
    return merged(deployment(container, replicas, **pod), LABELS, {"tier": tier})


def budget(name="new", **labels):
    spec = {"maxUnavailable": 1, "selector": {"matchLabels": labels or {"tier": "front"}}}
    return manifest("policy/v1", "PodDisruptionBudget", name, spec=spec)


def service(label="store", port="metrics"):
    spec = {"selector": {"app": "new"}, "ports": [{"name": port, "port": 9102}]}
    return manifest("v1", "Service", metadata={"labels": {"scrape": label}}, spec=spec)


def service_monitor(label="store", namespace="prod", endpoint=(("port", "metrics"),), **spec):
    spec |= {"selector": {"matchLabels": {"scrape": label}}, "endpoints": [dict(endpoint)]}
    metadata = {"namespace": namespace}
    return manifest("monitoring.coreos.com/v1", "ServiceMonitor", metadata=metadata, spec=spec)


def pod_monitor(tier="front", endpoint=(("port", "metrics"),), name="new"):
    spec = {"selector": {"matchLabels": {"tier": tier}}, "podMetricsEndpoints": [dict(endpoint)]}
    return manifest("monitoring.coreos.com/v1", "PodMonitor", name, spec=spec)


def utilization(resource="cpu", container=None, **target):
    source = {
        "name": resource,
        "target": target or {"type": "Utilization", "averageUtilization": 70},
    }
    if container:
        return {"type": "ContainerResource", "containerResource": source | {"container": container}}
    return {"type": "Resource", "resource": source}


def autoscaler(*metrics, name="new", kind="Deployment", group="apps/v1", version="v2", **spec):
    spec |= {"scaleTargetRef": {"apiVersion": group, "kind": kind, "name": name}, "maxReplicas": 3}
    spec |= {"metrics": list(metrics)} if metrics else {}
    return manifest(f"autoscaling/{version}", "HorizontalPodAutoscaler", spec=spec)


def limit_range():
    limits = [{"type": "Container", "defaultRequest": {"cpu": "10m"}}]
    return manifest("v1", "LimitRange", spec={"limits": limits})


def binding(*namespaces, kind="RoleBinding", account="store"):
    group = "rbac.authorization.k8s.io"
    subjects = [
        {"kind": "ServiceAccount", "name": account} | ({"namespace": each} if each else {})
        for each in namespaces
    ]
    role = {"apiGroup": group, "kind": "ClusterRole", "name": "view"}
    item = manifest(f"{group}/v1", kind, subjects=subjects, roleRef=role)
    return item if kind == "RoleBinding" else item | {"metadata": {"name": "new"}}


def with_claim(mounts=("data",), **pod):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    container = {"volumeMounts": [{"name": name, "mountPath": f"/{name}"} for name in mounts]}
    return app(container, **{"volumes": volumes, **pod})


def storage():
    size = {"storage": "1Gi"}
    modes = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
    claim = manifest(
        "v1",
        "PersistentVolumeClaim",
        "data",
        metadata={"annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
        spec={**modes, "resources": {"requests": size}, "volumeName": "data"},
        status={"phase": "Bound"},
    )
    spec = {**modes, "capacity": size, "nfs": {"server": "nas", "path": "/"}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "data"}}
    return claim, volume | {"spec": spec}


def by_tier(*tiers):
    expression = {"key": "tier", "operator": "In", "values": list(tiers)}
    spec = {"maxUnavailable": 1, "selector": {"matchExpressions": [expression]}}
    return budget() | {"spec": spec}


def with_port(name):
    ports = [*service()["spec"]["ports"], {"name": name, "port": 9000}]
    return merged(service(), ["spec"], {"ports": ports})


TWO_PORTS = merged(
    service_monitor(), ["spec"], {"endpoints": [{"port": "metrics"}, {"port": "admin"}]}
)
ACCOUNT = manifest("v1", "ServiceAccount", "store")
AS_STORE = app(serviceAccountName="store")
CPU = autoscaler(utilization())
ELSEWHERE = {"namespace": "monitoring", "namespaceSelector": {"matchNames": ["prod"]}}
INIT_MOUNT = {
    "name": "seed",
    "image": "app:1",
    "volumeMounts": [{"name": "data", "mountPath": "/d"}],
}

# name: the objects before, the written objects, and words of the risk or None if it is harmless
CASES = {
    "budget: the label moves": ([app(), budget()], [app(tier="web")], "PodDisruptionBudget"),
    "budget: the selector slips": ([app(), budget()], [budget(tier="frnt")], "tier=frnt"),
    "budget: the selector goes": (
        [app(), budget()],
        [merged(budget(), ["spec"], {"selector": None})],
        "without a selector",
    ),
    "budget: an expression": ([app(), by_tier("front")], [app(tier="web")], "tier in (front)"),
    "budget: a wide expression": ([app(), by_tier("front", "web")], [app(tier="web")], None),
    "budget: new, for a label of running pods": ([], [app(), budget(app="new", role="a")], None),
    "monitor: one of two ports is renamed": (
        [app(), with_port("admin"), TWO_PORTS],
        [with_port("debug")],
        "all its ports in Service",
    ),
    "monitor: one of two ports goes": ([app(), with_port("admin"), TWO_PORTS], [service()], None),
    "monitor: a pattern": (
        [app(), service(), service_monitor(endpoint={"port": "metrics|http"})],
        [service(port="http")],
        None,
    ),
    "budget: both move": ([app(), budget()], [app(tier="web"), budget(tier="web")], None),
    "budget: it was empty before": ([app(), budget(tier="x")], [app(tier="web")], None),
    "budget: it keeps other pods": (
        [app(), named(app(), "other"), budget()],
        [app(tier="web")],
        None,
    ),
    "budget: new, with its workload": ([], [app(), budget(app="neww")], "app=neww"),
    "budget: new and right": ([], [app(), budget()], None),
    "budget: new, for other pods": ([], [app(), budget("kafka", cluster="kafka")], None),
    "budget: new, the app is off": ([], [app(replicas=0), budget()], None),
    "monitor: the Service's label moves": (
        [app(), service(), service_monitor()],
        [service("shop")],
        "ServiceMonitor",
    ),
    "monitor: from another namespace": (
        [app(), service(), service_monitor(**ELSEWHERE)],
        [service("shop")],
        "ServiceMonitor monitoring/new",
    ),
    "monitor: it does not look there": (
        [app(), service(), service_monitor(namespace="monitoring")],
        [service("shop")],
        None,
    ),
    "monitor: the Service's port is renamed": (
        [app(), service(), service_monitor()],
        [service(port="http")],
        "metrics",
    ),
    "monitor: both are renamed": (
        [app(), service(), service_monitor()],
        [service(port="http"), service_monitor(endpoint={"port": "http"})],
        None,
    ),
    "monitor: it goes by the pod's port": (
        [app(), service(), service_monitor(endpoint={"targetPort": 9102})],
        [service(port="http")],
        None,
    ),
    "monitor: new, with a wrong port": (
        [],
        [app(), service(), service_monitor(endpoint={"port": "http"})],
        "http",
    ),
    "monitor: new, with a wrong label": ([], [app(), service(), service_monitor("stor")], "stor"),
    "monitor: new and right": ([], [app(), service(), service_monitor()], None),
    "monitor: the pods' label moves": ([app(), pod_monitor()], [app(tier="web")], "PodMonitor"),
    "monitor: the pods' port is renamed": ([app(), pod_monitor()], [app(port="http")], "metrics"),
    "monitor: it goes by number": (
        [app(), pod_monitor(endpoint={"portNumber": 9102})],
        [app(port="http")],
        None,
    ),
    "monitor: new, for an operator's pods": ([], [app(), pod_monitor("db", name="db")], None),
    "autoscaler: its target slips": (
        [app(), CPU],
        [autoscaler(utilization(), name="neww")],
        "neww",
    ),
    "autoscaler: another kind": (
        [app(), CPU],
        [autoscaler(utilization(), kind="StatefulSet")],
        "StatefulSet",
    ),
    "autoscaler: a custom kind": (
        [app()],
        [autoscaler(utilization(), kind="Kafka", group="example.com/v1")],
        None,
    ),
    "autoscaler: the request goes": ([app(), CPU], [app(NO_CPU)], "cpu"),
    "autoscaler: the default metric": ([app(), autoscaler()], [app(NO_CPU)], "cpu"),
    "autoscaler: v1": (
        [app(), autoscaler(version="v1", targetCPUUtilizationPercentage=50)],
        [app(NO_CPU)],
        "cpu",
    ),
    "autoscaler: a limit supplies it": (
        [app(), CPU],
        [app({"resources": {"limits": {"cpu": "100m"}}})],
        None,
    ),
    "autoscaler: a LimitRange supplies it": ([app(), CPU, limit_range()], [app(NO_CPU)], None),
    "autoscaler: the pod has it": (
        [app(), CPU],
        [app(NO_CPU, resources={"requests": {"cpu": "10m"}})],
        None,
    ),
    "autoscaler: a sidecar lacks it": ([app(), CPU], [app(initContainers=[SIDECAR])], "proxy"),
    "autoscaler: an init container lacks it": (
        [app(), CPU],
        [app(initContainers=[{"name": "seed", "image": "app:1"}])],
        None,
    ),
    "autoscaler: it measures one container": (
        [app(), autoscaler(utilization(container="app"))],
        [app(initContainers=[SIDECAR])],
        None,
    ),
    "autoscaler: that container is renamed": (
        [app(), autoscaler(utilization(container="app"))],
        [app({"name": "main"})],
        "container app",
    ),
    "autoscaler: an absolute target": (
        [app(), autoscaler(utilization(type="AverageValue", averageValue="1"))],
        [app(NO_CPU)],
        None,
    ),
    "autoscaler: a new metric": ([app(), CPU], [autoscaler(utilization("memory"))], "memory"),
    "autoscaler: it lacked it before": (
        [app(NO_CPU), CPU],
        [app({**NO_CPU, "image": "a:2"})],
        None,
    ),
    "binding: it moves": ([AS_STORE, ACCOUNT, binding("prod")], [binding("trial")], "trial"),
    "binding: from its own namespace": (
        [AS_STORE, ACCOUNT, binding("")],
        [binding("trial")],
        "RoleBinding prod/new",
    ),
    "binding: of the cluster": (
        [AS_STORE, ACCOUNT, binding("prod", kind="ClusterRoleBinding")],
        [binding("default", kind="ClusterRoleBinding")],
        "ClusterRoleBinding new",
    ),
    "binding: the same namespace": ([AS_STORE, ACCOUNT, binding("prod")], [binding("")], None),
    "binding: one more": ([AS_STORE, ACCOUNT, binding("prod")], [binding("prod", "trial")], None),
    "binding: no pod uses it": ([app(), ACCOUNT, binding("prod")], [binding("trial")], None),
    "binding: the pods leave it too": (
        [AS_STORE, ACCOUNT, binding("prod")],
        [app(serviceAccountName="default"), binding("trial")],
        None,
    ),
    "claim: its mount goes": ([with_claim(), *storage()], [with_claim(())], "claim data"),
    "claim: its volume goes too": ([with_claim(), *storage()], [app()], None),
    "claim: an init container has it": (
        [with_claim(), *storage()],
        [with_claim((), initContainers=[INIT_MOUNT])],
        None,
    ),
    "claim: it was never mounted": (
        [with_claim(()), *storage()],
        [with_claim((), terminationGracePeriodSeconds=5)],
        None,
    ),
}


def key_of(item):
    return item["kind"], item["metadata"].get("namespace"), item["metadata"]["name"]


def without_cluster(folder, before, written):
    after = {key_of(item): item for item in (*before, *written)}.values()
    base = saved(folder, *before, name="base.json")
    options = "--no-config", "--no-cluster", "--allow-empty", "--base", base
    return report_of("check", saved(folder, *after, name="head.json"), *options)


@pytest.mark.parametrize("case", CASES)
def test_check_and_try_report_only_a_link_that_the_change_breaks(case, tmp_path):
    before, written, words = CASES[case]
    cluster = *running(tmp_path, *before), "--k8s-version=1.34"

    reports = (
        *both_reports(tmp_path, *written, cluster=cluster),
        without_cluster(tmp_path, before, written),
    )

    for report in reports:
        risks = [risk for risk in report["assessment"]["risks"] if risk["code"] == "broken-link"]
        assert [risk["verdict"] for risk in risks] == (["caution"] if words else [])
        assert (words or "") in messages(report, "broken-link")
    if words:
        after = {key_of(item): item for item in (*before, *written)}.values()
        assert_fix_1_mends(Case.of_objects(before, after), tmp_path)


@pytest.mark.parametrize(
    "command", ["delete deployment new", "scale deployment new --replicas=0", "delete service new"]
)
def test_app_that_is_removed_or_switched_off_breaks_no_selector(command, tmp_path):
    cluster = running(tmp_path, app(), service(), budget(), pod_monitor(), service_monitor())

    assert not messages(tried(cluster, f"kubectl -n prod {command}"), "broken-link")


@pytest.mark.parametrize(
    ("flags", "is_broken"),
    [("", True), ("--cpu=70%", True), ("--cpu=500m", False), ("--memory=70%", False)],
)
def test_kubectl_autoscale_needs_the_request_of_its_flags(flags, is_broken, tmp_path):
    command = f"kubectl autoscale deploy/new -n prod --max=3 {flags}"

    report = tried(running(tmp_path, app(NO_CPU)), command)

    assert bool(messages(report, "broken-link")) is is_broken


def snapshot_of(folder, *items):
    file = folder / "saved.json"
    assert ask("snapshot", *running(folder, *items), str(file)).out
    return file


@pytest.mark.parametrize(
    "case",
    [
        "budget: the label moves",
        "monitor: from another namespace",
        "monitor: the pods' port is renamed",
        "autoscaler: v1",
        "autoscaler: that container is renamed",
        "binding: of the cluster",
        "claim: its mount goes",
    ],
)
def test_snapshot_keeps_the_link(case, tmp_path):
    before, written, words = CASES[case]
    cluster = "-f", str(snapshot_of(tmp_path, *before))
    # A snapshot does not show which fields an apply removes, so the objects are replaced.
    command = f"kubectl replace -f {saved(tmp_path, *written)}"

    assert words in messages(tried(cluster, command, "--no-fixes"), "broken-link")


def test_snapshot_without_metrics_doubts_only_a_lost_request(tmp_path):
    cluster = "-f", str(snapshot_of(tmp_path, app(), autoscaler()))

    def doubts(item):
        return messages(tried(cluster, f"kubectl replace -f {saved(tmp_path, item)}"), "not-read")

    assert "may need a request" in doubts(app(NO_CPU))
    assert "may need a request" not in doubts(app({"image": "app:2"}))


@pytest.mark.parametrize(
    ("before", "script", "words"),
    [
        ([CPU, limit_range(), app(NO_CPU)], "delete limitrange new", "no cpu request"),
        ([CPU, app()], "set resources deploy/new --requests=cpu=0", ""),
        ([CPU, app()], "delete deploy new", ""),
        (
            [CPU, app()],
            "delete deploy new; kubectl -n prod create deploy renamed --image=app:2",
            "would not scale Deployment prod/renamed",
        ),
        ([app(), service(), service_monitor()], "label svc new scrape-", "no label scrape"),
        (
            [app(), service(), service_monitor(**ELSEWHERE)],
            "-n monitoring patch servicemonitor new --type=merge "
            """-p '{"spec":{"namespaceSelector":null}}'""",
            "leaves out the namespace prod",
        ),
        (
            [app(), service(), service_monitor(namespaceSelector={"any": True})],
            "label svc new scrape=shop --overwrite",
            "scrape=shop",
        ),
    ],
)
def test_commands_break_links_as_manifests_do(before, script, words, tmp_path):
    report = tried(running(tmp_path, *before), f"kubectl -n prod {script}", "--no-fixes")

    found = messages(report, "broken-link")
    assert words in found
    assert bool(found) is bool(words)
