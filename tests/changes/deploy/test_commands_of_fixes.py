"""`try` reaches a true verdict on each kind of command that a fix prints."""

import json

import pytest

from kschedx.advice.kubectl.recreation import copy_class_command
from kschedx.model.cluster.wording.printed_commands import await_revision_command, replace_command
from tests.advice.cards import answer_of, output_of
from tests.advice.objects import attached_disk, claim_volume, job, namespaced, quota
from tests.case_files import FIXTURES
from tests.harms import fixes_of
from tests.questions import answer_to, ask
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set

NODE = node("n1", "2")
HAS_REVISION = "kubectl get sts/db -o jsonpath={.status.updateRevision} | grep -qxFe a"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
FORGET_REPLICAS = (
    "kubectl apply view-last-applied deploy/web -o json | "
    """kubectl patch --local -f - --type=merge -p '{"spec":{"replicas":null}}' -o json | """
    "kubectl apply set-last-applied -f -"
)


def tried(items, script, **inputs):
    arguments = "try", "--no-fixes", "-o", "json", "-"
    return json.loads(output_of(items, *arguments, script=script, **inputs))


def tried_on(file, script):
    return json.loads(
        ask("try", "-f", str(file), "--complete", "--no-fixes", "-o", "json", script).out
    )


def verdict(report):
    return report["assessment"]["verdict"]


def ready_at_end(report):
    return {effect["workload"]["name"]: effect["after"]["min"] for effect in report["effects"]}


def saved(items, tmp_path):
    """Return the snapshot file of a cluster."""
    file = tmp_path / "snapshot.json"
    assert answer_of(items, "snapshot", str(file)).code == 0
    return file


def first_fix(items, target):
    return output_of(items, "why", target, "--fix", "1")


@pytest.mark.parametrize(
    ("items", "target", "name"),
    [
        ([pod("p", "2200m")], "p", "p"),
        (job("j", "2200m", ""), "job/j", "j"),
        (job("j", "2200m", "", backoffLimit=0), "job/j", "j"),
    ],
)
def test_recreation_is_simulated_with_a_snapshot_file_too(items, target, name, tmp_path):
    cluster = [NODE, *items]
    script = first_fix(cluster, target)

    for report in (tried(cluster, script), tried_on(saved(cluster, tmp_path), script)):
        assert verdict(report) == "ok"
        assert len(report["effects"]) == 1
        assert ready_at_end(report) == {name: 1}


def test_unchanged_copy_of_a_saved_stateful_set_restarts_no_pod(tmp_path):
    items = stateful_set("db", "1", "n1")
    items[0]["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "A", "value": "b"}]

    report = tried_on(saved([NODE, *items], tmp_path), replace_command(("sts", "db")))

    assert verdict(report) == "ok"
    assert all(effect["lowest"]["min"] == 1 for effect in report["effects"])


def test_saved_pod_may_not_pass_pod_security(tmp_path):
    labels = {"pod-security.kubernetes.io/enforce": "baseline"}
    namespace = {"apiVersion": "v1", "kind": "Namespace"}
    namespace["metadata"] = {"name": "default", "labels": labels}
    privileged = pod("p", "3")
    privileged["spec"]["containers"][0]["securityContext"] = {"privileged": True}
    cluster = [NODE, namespace, privileged]
    script = replace_command(
        ("pod", "p"), [{"op": "remove", "path": "/spec/containers/0/resources"}]
    )

    assert verdict(tried(cluster, script)) == "refused"
    report = tried_on(saved(cluster, tmp_path), script)
    assert verdict(report) == "not-checked"
    assert "passes Pod Security (baseline)" in report["message"]


def test_partial_copy_is_not_put_in_place_of_the_whole_object(tmp_path):
    file = saved([NODE, *deployment("web", "1", "n1")], tmp_path)

    report = tried_on(file, "kubectl get deploy web -o json | kubectl replace -f -")

    assert verdict(report) == "not-checked"


def test_new_job_that_may_adopt_the_old_pods_is_not_ok():
    labels = {"app": "j-0"}
    item, old_pod = job("j", "1", "n1", manualSelector=True, selector={"matchLabels": labels})
    item["spec"]["template"]["metadata"] = {"labels": labels}

    report = tried([NODE, item, old_pod], replace_command(("job", "j")))

    assert "may adopt the pods of the old Job" in report["message"]


def applied_deployment():
    """Return a cluster with a Deployment that was applied, and its manifest without replicas."""
    stored, *others = deployment("web", "100m", "n1", "n1", "n1")
    manifest = namespaced("Deployment", "web", "apps/v1", spec=dict(stored["spec"]))
    stored["metadata"]["annotations"] = {LAST_APPLIED: json.dumps(manifest)}
    del manifest["spec"]["replicas"]
    return [NODE, stored, *others], manifest


@pytest.mark.parametrize("is_saved", [False, True])
def test_apply_keeps_the_replicas_once_the_last_manifest_lacks_them(is_saved, tmp_path):
    cluster, manifest = applied_deployment()
    apply = f"kubectl apply -f - <<'EOF'\n{json.dumps(manifest)}\nEOF"

    def report_of(script):
        return tried_on(saved(cluster, tmp_path), script) if is_saved else tried(cluster, script)

    kept = report_of(f"{FORGET_REPLICAS} && {apply}")

    assert ready_at_end(report_of(apply)) == {"web": 1}
    assert (verdict(kept), ready_at_end(kept)) == ("ok", {})


def test_server_side_apply_does_not_go_by_the_last_manifest():
    cluster, manifest = applied_deployment()
    script = f"{FORGET_REPLICAS} && kubectl apply --server-side -f change.json"

    assert verdict(tried(cluster, script, manifests=[manifest])) != "ok"


def test_object_without_a_last_manifest_gets_no_command_that_edits_it():
    stored, *others = deployment("web", "100m", "n1", "n1", "n1")
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    limits = {"scaleTargetRef": target, "minReplicas": 3, "maxReplicas": 5}
    scaler = namespaced("HorizontalPodAutoscaler", "web", "autoscaling/v2", spec=limits)
    cluster = [NODE, stored, *others, scaler]
    manifest = namespaced("Deployment", "web", "apps/v1", spec=stored["spec"] | {"replicas": 1})

    card = output_of(cluster, "try", "kubectl apply -f change.json", manifests=[manifest])

    assert verdict(tried(cluster, FORGET_REPLICAS)) == "refused"
    assert "Remove replicas from the manifest" in card
    assert "last-applied" not in card


def prometheus():
    """Return a Prometheus whose only pod is too large, and stays after an update."""
    item, *others = stateful_set("prometheus-main", "3", "")
    resource = namespaced(
        "Prometheus",
        "main",
        "monitoring.coreos.com/v1",
        spec={"replicas": 1, "resources": {"requests": {"cpu": "3"}}},
    )
    resource["metadata"]["uid"] = "main"
    owner = {"apiVersion": resource["apiVersion"], "kind": "Prometheus", "name": "main"}
    item["metadata"]["ownerReferences"] = [owner | {"uid": "main", "controller": True}]
    item["spec"]["template"]["spec"]["containers"][0]["name"] = "prometheus"
    others[-1]["spec"]["containers"][0]["name"] = "prometheus"
    return [NODE, resource, item, *others]


@pytest.mark.parametrize(
    ("cpu", "waits", "expected"),
    [("1", True, "ok"), ("2500m", True, "stuck"), ("1", False, "stuck")],
)
def test_pending_pod_gets_the_operators_change_only_after_the_wait(cpu, waits, expected):
    patch = json.dumps({"spec": {"resources": {"requests": {"cpu": cpu}}}})
    wait = await_revision_command("default", "prometheus-main", "prometheus-main-old")
    script = f"""kubectl patch prometheus main --type=merge -p '{patch}'
        {wait if waits else ""}
        kubectl delete pod prometheus-main-0"""

    report = tried(prometheus(), script)

    assert verdict(report) == expected
    assert expected == "stuck" or not report["alreadyBroken"]


def test_wait_for_a_revision_that_nothing_brings_stops_the_script():
    wait = await_revision_command("default", "db", "db-old")

    report = tried([NODE, *stateful_set("db", "1", "n1")], f"{wait}\nkubectl delete pod db-0")

    assert report["commands"][-1]["outcome"] is None


@pytest.mark.parametrize(
    "loop",
    [
        "while kubectl get pods | grep -q web; do sleep 5; done",
        f"until {HAS_REVISION}; do sleep 5; done",
        f"while {HAS_REVISION}; do k cordon n1; done",
    ],
)
def test_other_loops_are_refused(loop):
    assert "while" in answer_of([NODE], "try", loop).err


def test_resource_that_owns_a_pod_is_not_said_to_be_missing():
    file = FIXTURES / "reports" / "drain-of-only-database-instance.yaml"
    patch = """kubectl patch cluster.postgresql.cnpg.io/NAME -n db --type=merge -p '{"spec":{}}'"""

    assert verdict(tried_on(file, patch.replace("NAME", "pg"))) == "not-checked"
    # The pods show that the file lacks this kind, so it may lack another one too.
    assert verdict(tried_on(file, patch.replace("NAME", "other"))) == "not-checked"


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"limits": {"cpu": "6"}}, ("ok", {"api-1": 1})),
        ({"limits": {"cpu": "1"}}, ("not-checked", {})),
        ({"limits": {"cpu": "6"}, "disruption": {"consolidateAfter": "0s"}}, ("not-checked", {})),
        ({"template": {"spec": {"requirements": []}}}, ("not-checked", {})),
    ],
)
def test_node_pool_is_simulated_only_if_it_allows_more(spec, expected):
    file = FIXTURES / "autoscaler" / "limit-is-reached" / "cluster.yaml"
    patch = json.dumps({"spec": spec})

    report = tried_on(file, f"kubectl patch nodepool default --type=merge -p '{patch}'")

    assert (verdict(report), ready_at_end(report)) == expected


@pytest.mark.parametrize(
    ("case", "target", "name"),
    [
        ("cases/d01-device-class-misspelled/cluster.yaml", "default/training", "training"),
        ("reports/volumes-lack-selected-label.yaml", "deploy/wiki --namespace=wiki", "wiki"),
    ],
)
def test_fix_of_a_claim_lets_its_pod_run(case, target, name):
    file = FIXTURES / case
    script = ask("why", *target.split(), "-f", str(file), "--complete", "--fix", "1").out

    report = tried_on(file, script)

    assert (verdict(report), ready_at_end(report)) == ("ok", {name: 1})


def with_devices(class_name, node_name):
    """Return a cluster with one GPU, and a Deployment that claims it through a template."""
    version = "resource.k8s.io/v1"
    request = {"name": "gpu", "exactly": {"deviceClassName": class_name}}
    wanted = {"devices": {"requests": [request]}}
    pool = {"name": "n1", "generation": 1, "resourceSliceCount": 1}
    offer = {
        "driver": "gpu.example.com",
        "nodeName": "n1",
        "pool": pool,
        "devices": [{"name": "a"}],
    }
    claims = [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]
    *workloads, only_pod = deployment("ml", "1", node_name, resourceClaims=claims)
    only_pod["status"]["resourceClaimStatuses"] = [{"name": "gpu", "resourceClaimName": "made"}]
    made = namespaced("ResourceClaim", "made", version, spec=wanted)
    owner = {key: only_pod["metadata"][key] for key in ("name", "uid")}
    made["metadata"]["ownerReferences"] = [
        owner | {"apiVersion": "v1", "kind": "Pod", "controller": True}
    ]
    return [
        NODE,
        {"apiVersion": version, "kind": "DeviceClass", "metadata": {"name": "gpu"}, "spec": {}},
        {"apiVersion": version, "kind": "ResourceSlice", "metadata": {"name": "n1"}, "spec": offer},
        namespaced("ResourceClaimTemplate", "gpu", version, spec={"spec": wanted}),
        made,
        *workloads,
        only_pod,
    ]


def test_new_pod_gets_its_claim_from_the_recreated_template():
    cluster = with_devices("gpus", "")

    report = tried(cluster, first_fix(cluster, "deploy/ml"))

    assert (verdict(report), ready_at_end(report)) == ("ok", {"ml": 1})


WRONG_CLASS = [
    {"op": "replace", "path": "/spec/spec/devices/requests/0/exactly/deviceClassName", "value": "x"}
]


@pytest.mark.parametrize(
    "script",
    [
        "kubectl delete resourceclaimtemplate gpu",
        "kubectl delete resourceclaim made",
        replace_command(("resourceclaimtemplate", "gpu"), WRONG_CLASS),
        f"kubectl patch resourceclaimtemplate gpu --type=json -p '{json.dumps(WRONG_CLASS)}'",
    ],
)
def test_taking_the_devices_of_a_running_workload_is_not_ok(script):
    assert verdict(tried(with_devices("gpu", "n1"), script)) != "ok"


WITHOUT_DRIVER = FIXTURES / "reports" / "no-default-class-and-no-ebs-driver.yaml"
MARK_DEFAULT = "kubectl annotate sc {} storageclass.kubernetes.io/is-default-class=true --overwrite"


def waiting_for_claim(class_name):
    """Return a cluster with an Immediate class `disk`, and a pod whose claim has no volume."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    if class_name is not None:
        spec["storageClassName"] = class_name
    claim = namespaced("PersistentVolumeClaim", "data", spec=spec, status={"phase": "Pending"})
    waiting = pod("p", "100m")
    waiting["spec"]["volumes"] = [claim_volume("data")]
    disk = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"}}
    return [NODE, disk | {"provisioner": "disk.example.com"}, claim, waiting]


@pytest.mark.parametrize(
    ("class_name", "script", "is_helped"),
    [
        ("fast", copy_class_command("disk", "fast"), True),
        ("fast", copy_class_command("disk", "other"), False),
        (None, MARK_DEFAULT.format("disk"), True),
        (None, "kubectl label sc disk tier=slow", False),
        ("", MARK_DEFAULT.format("disk"), False),
        # The class has not given this claim a volume so far.
        ("disk", MARK_DEFAULT.format("disk"), False),
        ("disk", """kubectl patch sc disk -p '{"allowVolumeExpansion":true}'""", False),
    ],
)
def test_written_class_binds_only_the_claims_that_waited_for_it(class_name, script, is_helped):
    report = tried(waiting_for_claim(class_name), script)

    assert ready_at_end(report).get("p", 0) == is_helped


def test_new_default_class_does_not_reach_old_claims_before_1_26():
    old_node, *others = waiting_for_claim(None)
    status = old_node["status"] | {"nodeInfo": {"kubeletVersion": "v1.25.9"}}

    report = tried([old_node | {"status": status}, *others], MARK_DEFAULT.format("disk"))

    assert ready_at_end(report).get("p", 0) == 0


def test_new_default_class_without_a_driver_is_no_certain_cure():
    report = tried_on(WITHOUT_DRIVER, MARK_DEFAULT.format("gp2"))

    assert ready_at_end(report) == {"store": 1}
    assert verdict(report) == "not-checked"
    assert "no node has registered the driver ebs.csi.aws.com" in report["message"]


def test_out_of_service_taint_frees_the_pod_of_a_dead_node_and_its_volume():
    dead = node("dead")
    dead["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    dead["spec"] = {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]}
    items = stateful_set("db", "100m", "dead")
    items[0]["spec"]["template"]["spec"]["volumes"] = [claim_volume("data")]
    items[-1]["spec"]["volumes"] = [claim_volume("data")]
    items[-1]["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    cluster = [NODE, dead, *items, *attached_disk("data")]
    taint = "kubectl taint nodes dead {}=nodeshutdown:NoExecute"

    freed = tried(cluster, taint.format("node.kubernetes.io/out-of-service"))
    held = tried(cluster, taint.format("example.com/broken"))

    assert ready_at_end(freed) == {"db": 1}
    assert ready_at_end(held).get("db", 0) == 0


@pytest.mark.parametrize(
    ("report", "target", "code"),
    [
        ("class-missing-on-docker-desktop", "ledgerdb", "copy-storage-class"),
        ("no-default-class-for-tenant", "lake-prometheus", "mark-default-class"),
        ("storage-capacity-not-published", "writer", "ignore-storage-capacity"),
        ("project-selector-on-daemon-set", "collector", "clear-namespace-selector"),
    ],
)
def test_edit_of_another_object_cures_the_workload_in_try_too(report, target, code):
    fixes = fixes_of(json.loads(answer_to(f"reports/{report}", "-o", "json").out))
    steps = next(fix["steps"] for fix in fixes if code in (step["code"] for step in fix["steps"]))
    script = "\n".join(step["command"] for step in steps if step["command"])

    message = tried_on(FIXTURES / "reports" / f"{report}.yaml", script)["message"]

    assert f"/{target} recovers" in message


def test_new_claim_lets_the_scheduler_try_its_waiting_pod_again():
    *others, claim, waiting = waiting_for_claim("disk")
    del claim["status"]

    report = tried([*others, waiting], "kubectl create -f change.json", manifests=[claim])

    assert ready_at_end(report) == {"p": 1}


MISCOUNTED = FIXTURES / "reports" / "quota-counts-pods-that-do-not-exist.yaml"
QUOTA = "resourcequota", "gke-resource-quotas", "-n", "prod"


@pytest.mark.parametrize(
    ("script", "is_counted_anew"),
    [
        (replace_command(QUOTA), True),
        (f"kubectl delete {' '.join(QUOTA)}", True),
        (f"kubectl label {' '.join(QUOTA)} team=a", False),
        ("kubectl apply -f quota.json", False),
        ("kubectl replace -f quota.json", False),
    ],
)
def test_only_a_new_quota_loses_its_wrong_count(script, is_counted_anew, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    metadata = {"name": "gke-resource-quotas", "namespace": "prod"}
    manifest = quota({"pods": "15k"}) | {"metadata": metadata}
    (tmp_path / "quota.json").write_text(json.dumps(manifest))

    report = tried_on(MISCOUNTED, f"{script}\nkubectl rollout status deploy/launcher -n prod")

    assert (verdict(report) == "ok") == is_counted_anew


def racing_for_cordoned_node():
    cordoned = {**node("n1", "2"), "spec": {"unschedulable": True}}
    return [cordoned, *deployment("web", "2", ""), *stateful_set("db", "2", "")]


def test_workloads_that_race_for_the_freed_room_are_not_said_to_recover_or_stay_stuck():
    report = tried(racing_for_cordoned_node(), "kubectl uncordon n1")

    fates = [(one["recovers"], one["dependsOnTiming"]) for one in report["alreadyBroken"]]
    assert fates == [(False, True), (False, True)]
    assert "Timing decides whether" in report["message"]


@pytest.mark.parametrize("target", ["sts/db", "deploy/web"])
def test_wait_for_a_workload_that_may_lose_a_race_only_may_get_stuck(target):
    script = f"kubectl uncordon n1 && kubectl rollout status {target}"

    assert "rollout status may get stuck" in tried(racing_for_cordoned_node(), script)["message"]
