"""Changes with a rare risk or doubt, without which most of them would be called OK."""

import pytest

from tests.changes.detection.failing_clusters import ClusterFile, in_zones
from tests.changes.detection.manifests import (
    both_reports,
    cron_job,
    deployment,
    job_spec,
    manifest,
    messages,
    running,
    saved,
    template,
)
from tests.changes.detection.recordings import merged, report_of, risks_of, tried
from tests.replay.simulate import clusters

LABELS = {"app": "new"}
SERVICE = manifest("v1", "Service", spec={"selector": LABELS, "ports": [{"port": 443}]})
BUDGET = manifest(
    "policy/v1",
    "PodDisruptionBudget",
    spec={"selector": {"matchLabels": LABELS}, "maxUnavailable": 1},
)


def webhook(resource):
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    hook = {
        "name": "guard.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "failurePolicy": "Fail",
        "clientConfig": {"service": {"namespace": "prod", "name": "new"}},
        "rules": [rule | {"resources": [resource]}],
    }
    item = manifest("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration")
    return item | {"metadata": {"name": "guard"}, "webhooks": [hook]}


def test_a_webhook_without_its_last_pod_is_an_outage_of_all_new_pods(tmp_path):
    cluster = running(tmp_path, deployment(), SERVICE, webhook("pods"))

    report = tried(cluster, "kubectl scale deploy/new -n prod --replicas=0")

    assert report["assessment"]["verdict"] == "unsafe"
    assert "guard.example.com would be refused from then on:" in messages(report, "outage")


@pytest.mark.parametrize(
    ("resource", "verdict"), [("configmaps", "not-checked"), ("secrets", "ok")]
)
def test_a_new_webhook_may_refuse_the_later_writes_that_it_sees(resource, verdict, tmp_path):
    script = f"kubectl apply -f {saved(tmp_path, webhook(resource))}\n"
    script += "kubectl create configmap conf -n prod"

    report = tried(running(tmp_path, deployment(), SERVICE), script)

    assert report["assessment"]["verdict"] == verdict
    assert ("may refuse ConfigMap prod/conf" in messages(report, "policy")) is (verdict != "ok")


def test_a_deleted_cron_job_is_a_risk_although_it_has_no_pod(tmp_path):
    report = tried(running(tmp_path, cron_job()), "kubectl delete cronjob new -n prod")

    assert risks_of(report) == {"removed prod/new"}


def test_a_cron_job_cannot_start_without_its_config_map(tmp_path):
    job = cron_job({"envFrom": [{"configMapRef": {"name": "conf"}}]})
    cluster = running(tmp_path, job, manifest("v1", "ConfigMap", "conf"))

    report = tried(cluster, "kubectl delete configmap conf -n prod")

    assert "the next Job of CronJob prod/new could not start" in messages(report, "no-restart")


def test_a_deleted_service_with_pods_is_not_checked(tmp_path):
    report = tried(running(tmp_path, deployment(), SERVICE), "kubectl delete service new -n prod")

    assert report["assessment"]["verdict"] == "not-checked"
    assert "is deleted while its pods run" in messages(report, "traffic")


def test_a_service_that_needs_both_ip_families_may_be_refused(tmp_path):
    file = saved(tmp_path, merged(SERVICE, ["spec", "ipFamilyPolicy"], "RequireDualStack"))

    report = tried(running(tmp_path, deployment()), f"kubectl apply -f {file}")

    assert report["assessment"]["verdict"] == "not-checked"
    assert "needs a cluster with IPv4 and IPv6" in messages(report, "may-be-refused")


@pytest.mark.parametrize(
    ("stored", "new"),
    [(BUDGET, cron_job()), (manifest("batch/v1", "Job", spec=job_spec()), BUDGET)],
    ids=["a new CronJob", "a new budget"],
)
def test_a_budget_that_selects_the_pods_of_a_job_blocks_drains(stored, new, tmp_path):
    for report in both_reports(tmp_path, new, cluster=running(tmp_path, stored)):
        assert "it also selects the pods of" in messages(report, "blocks-drain")


@pytest.mark.parametrize(
    ("metadata", "says"),
    [
        (
            {"labels": {"addonmanager.kubernetes.io/mode": "Reconcile"}},
            "the add-on manager would undo the change",
        ),
        (
            {"ownerReferences": [{"apiVersion": "a.test/v1", "kind": "Shop", "name": "s"}]},
            "the operator of Shop s may undo the change",
        ),
    ],
    ids=["an add-on", "an operator"],
)
def test_the_manager_of_a_workload_undoes_a_command(metadata, says, tmp_path):
    cluster = running(tmp_path, merged(deployment(), ["metadata"], metadata))

    report = tried(cluster, "kubectl scale deploy/new -n prod --replicas=2")

    assert says in messages(report, "undone")


def test_an_operator_may_undo_a_manifest(tmp_path):
    owner = {"apiVersion": "a.test/v1", "kind": "Shop", "name": "s"}
    cluster = running(tmp_path, merged(deployment(), ["metadata", "ownerReferences"], [owner]))

    for report in both_reports(tmp_path, deployment(replicas=2), cluster=cluster):
        assert risks_of(report) == {"undone prod/new"}


def _claim(name):
    spec = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
    return manifest("v1", "PersistentVolumeClaim", name, spec=spec)


def _with_claim(name, image="app:1"):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
    return merged(deployment({"image": image}, volumes=volumes), ["metadata", "name"], name)


@pytest.mark.parametrize(("image", "is_same_app"), [("app:2", True), ("other:1", False)])
def test_a_renamed_workload_starts_on_an_empty_claim(image, is_same_app, tmp_path):
    base = saved(tmp_path, _with_claim("old"), _claim("old"), name="base.json")
    file = saved(tmp_path, _with_claim("new", image), _claim("old"), _claim("new"))

    report = report_of("check", file, "--no-config", "--no-cluster", "--base", base, "--prune")

    assert ("empty-claim prod/new" in risks_of(report)) is is_same_app


@pytest.mark.parametrize("prunes", [True, False])
def test_a_pruned_workload_is_said_to_be_pruned(tmp_path, prunes):
    web, *rest = clusters.deployment("web", "1", "a0")
    applied = {"kubectl.kubernetes.io/last-applied-configuration": "{}"}
    web = merged(web, ["metadata", "annotations"], applied)
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}
    file = saved(tmp_path, settings)
    command = f"apply -f {file} --prune --all" if prunes else "delete deploy web"

    _, screen = ClusterFile(tmp_path, *in_zones(a=1), web, *rest).screen(f"try kubectl {command}")

    assert "Deployment default/web would be deleted" in screen
    assert ("--prune selects it" in screen) is prunes


def test_a_pod_that_returns_to_the_drained_node_is_a_side_effect(tmp_path):
    pods = clusters.deployment("web", "1", "a0", "a1", tolerations=[{"operator": "Exists"}])

    report = ClusterFile(tmp_path, *in_zones(a=2), *pods).report("simulate-drain a0")

    assert "on a cordoned node" in messages(report, "side-effect")


def _web_on_two_nodes(folder, *others):
    pods = clusters.deployment("web", "100m", "a0", "a0", "a1", "a1")
    return ClusterFile(folder, *in_zones(a=2), *pods, *others)


def _budget_of_web(unavailable):
    spec = {"selector": {"matchLabels": {"app": "web"}}, "maxUnavailable": unavailable}
    return merged(BUDGET, ["metadata", "namespace"], "default") | {"spec": spec}


def test_deleted_pods_take_a_workload_below_its_budget(tmp_path):
    cluster = _web_on_two_nodes(tmp_path, _budget_of_web(1))

    report = cluster.report("try kubectl delete pods --field-selector spec.nodeName=a0")

    assert "would be below its budget" in messages(report, "outage")


def test_a_platform_removes_a_blocked_node_by_force(tmp_path):
    cluster = _web_on_two_nodes(tmp_path, _budget_of_web(0))

    report = cluster.report("simulate-upgrade --nodes kubernetes.io/hostname=a0 --like gke")

    assert messages(report, "deadline") == "a0 would be removed by force"


def test_a_failure_is_not_checked_if_no_budgets_were_read(tmp_path):
    report = report_of("simulate-failure", "a0", "-f", str(_web_on_two_nodes(tmp_path).file))

    assert report["assessment"]["verdict"] == "not-checked"
    assert "no PodDisruptionBudgets were read" in messages(report, "not-read")


def test_a_new_pod_of_another_scheduler_is_not_checked(tmp_path):
    cluster = running(tmp_path, deployment(schedulerName="other"))

    report = tried(cluster, "kubectl scale deploy/new -n prod --replicas=2")

    assert report["assessment"]["verdict"] == "not-checked"
    assert "schedulerName is other" in messages(report, "not-simulated")


def test_a_daemon_set_with_a_misspelt_zone_gets_no_pod(tmp_path):
    pod = template(nodeSelector={"topology.kubernetes.io/zone": "centrl"})
    spec = {"selector": {"matchLabels": LABELS}, "template": pod}
    cluster = ClusterFile(
        tmp_path, *in_zones(central=1), manifest("apps/v1", "DaemonSet", spec=spec)
    )

    report = cluster.report("simulate-upgrade ds/prod/new")

    assert messages(report, "side-effect") == "DaemonSet prod/new gets no pod"


def test_the_data_on_the_disk_of_a_replaced_node_is_lost(tmp_path):
    on_a0 = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["a0"]}
    spec = {
        "local": {"path": "/data"},
        "claimRef": {"namespace": "default", "name": "data"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_a0]}]}},
    }
    volume = manifest("v1", "PersistentVolume", spec=spec) | {"metadata": {"name": "disk"}}
    metadata = {"namespace": "default", "annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    claim = merged(_claim("data"), (), {"metadata": metadata, "spec": {"volumeName": "disk"}})
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    pods = clusters.deployment("web", "100m", "a0", volumes=volumes)
    cluster = ClusterFile(tmp_path, *in_zones(a=2), volume, claim, *pods)

    report = cluster.report("simulate-upgrade --nodes kubernetes.io/hostname=a0 --like gke")

    assert messages(report, "data-loss") == "the data of claim default/data is lost with its node"


def test_a_deleted_pod_whose_controller_was_not_read_may_not_come_back(tmp_path):
    pods = (
        each for each in clusters.deployment("web", "100m", "a0", "a1") if each["kind"] == "Pod"
    )
    cluster = ClusterFile(tmp_path, *in_zones(a=2), *pods)

    report = tried(("-f", str(cluster.file)), "kubectl delete pod web-old-0")

    assert any("may not get its pods" in e["message"] for e in report["assessment"]["doubts"])


def test_a_rollout_with_a_request_above_its_limit_is_refused(tmp_path):
    resources = {"requests": {"cpu": "1"}, "limits": {"cpu": "1"}}
    cluster = running(tmp_path, deployment({"resources": resources}))

    report = report_of("simulate-upgrade", "deploy/prod/new", "--requests", "cpu=2", *cluster)

    assert risks_of(report) == {"refused prod/new"}


def test_a_second_budget_over_a_pod_blocks_the_drain_of_its_node(tmp_path):
    second = merged(BUDGET, ["metadata", "name"], "second")

    for report in both_reports(tmp_path, second, cluster=running(tmp_path, deployment(), BUDGET)):
        assert "would block the drain of n1" in messages(report, "blocks-drain")


def _large(strategy):
    item = deployment({"resources": {"requests": {"cpu": "5"}}})
    return merged(item, ["spec", "strategy", "rollingUpdate"], strategy)


@pytest.mark.parametrize(
    "old",
    [{"maxSurge": 0, "maxUnavailable": 1}, {"maxSurge": 2, "maxUnavailable": 0}],
    ids=["it had room", "it had none either"],
)
def test_check_finds_that_a_new_strategy_lacks_room_for_the_next_rollout(old, tmp_path):
    file = saved(tmp_path, _large({"maxSurge": 1, "maxUnavailable": 0}))

    report = report_of("check", file, "--no-config", *running(tmp_path, _large(old)))

    assert risks_of(report) == {"no-rollout prod/new"}


def test_argo_cd_undoes_the_change_of_a_field(tmp_path):
    mark = {"argocd.argoproj.io/tracking-id": "shop:apps/Deployment:prod/new"}
    cluster = running(tmp_path, merged(deployment(), ["metadata", "annotations"], mark))

    report = tried(cluster, "kubectl scale deploy/new -n prod --replicas=2")

    assert "undo the change of Deployment prod/new" in messages(report, "undone")


def test_a_service_loses_its_endpoints_with_a_removed_label(tmp_path):
    old = merged(deployment(), ["spec", "template", "metadata", "labels"], {"tier": "front"})
    cluster = running(tmp_path, old, merged(SERVICE, ["spec", "selector"], {"tier": "front"}))

    for report in both_reports(tmp_path, deployment(), cluster=cluster):
        assert "would lose all its endpoints" in messages(report, "no-endpoints")


def test_a_restart_that_reloader_may_start_may_deadlock(tmp_path):
    reloader = deployment({"image": "ghcr.io/stakater/reloader:v1.4.0"})
    asks = {"configmap.reloader.stakater.com/reload": "conf"}
    item = merged(_large({"maxSurge": 1, "maxUnavailable": 0}), ["metadata", "annotations"], asks)
    cluster = running(tmp_path, merged(reloader, ["metadata", "name"], "reloader"), item)
    file = saved(tmp_path, manifest("v1", "ConfigMap", "conf", data={"a": "2"}))

    report = tried(cluster, f"kubectl apply -f {file}")

    assert "if the data of ConfigMap prod/conf changes" in messages(report, "not-read")


def test_a_new_strategy_alone_can_block_the_next_rollout(tmp_path):
    def app(surge):
        strategy = {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": 1 - surge}}
        large = deployment({"resources": {"requests": {"cpu": "5"}}})
        return merged(large, ["spec", "strategy"], strategy)

    for report in both_reports(tmp_path, app(1), cluster=running(tmp_path, app(0))):
        assert risks_of(report) == {"no-rollout prod/new"}


@pytest.mark.parametrize(
    ("item", "says"),
    [
        (
            manifest("v1", "PersistentVolumeClaim", spec={"accessModes": ["ReadWriteOnce"]}),
            "create PersistentVolumeClaim prod/new again, but without its data",
        ),
        (BUDGET, "create PodDisruptionBudget prod/new again"),
    ],
    ids=["a claim", "a budget"],
)
def test_a_deploy_tool_creates_a_deleted_object_again_without_its_content(item, says, tmp_path):
    mark = {"addonmanager.kubernetes.io/mode": "Reconcile"}
    cluster = running(tmp_path, merged(item, ["metadata", "labels"], mark))

    text = messages(tried(cluster, f"kubectl delete {item['kind'].lower()} new -n prod"), "undone")

    assert says in text
    assert ("without" in text) == ("without" in says)
