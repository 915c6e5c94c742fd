"""`check --all` names the faults that wait in a cluster, and nothing else."""

import itertools
import json
import re

import pytest

from tests.advice.cards import manifest_of
from tests.findings import waiting_faults as faults
from tests.questions import ask
from tests.replay.simulate import clusters

READY = [{"type": "Ready", "status": "True"}]


def owned_by(owner, item):
    metadata = owner["metadata"]
    reference = {"apiVersion": "apps/v1", "kind": owner["kind"], "controller": True}
    item["metadata"]["ownerReferences"] = [reference | {k: metadata[k] for k in ("name", "uid")}]
    return item


def running(items):
    """Yield the objects, and the ReplicaSets and Ready pods of the workloads."""
    nodes = itertools.cycle(faults.NODES)
    for item in items:
        namespace, name = item["metadata"]["namespace"], item["metadata"]["name"]
        item["metadata"]["uid"] = f"{item['kind']}-{namespace}-{name}"
        yield item
        if item["kind"] not in ("Deployment", "StatefulSet"):
            continue
        owner, template = item, item["spec"]["template"]
        if item["kind"] == "Deployment":
            owner = faults.item("apps/v1", "ReplicaSet", namespace, f"{name}-1", spec=item["spec"])
            owner["metadata"] |= {"uid": f"{namespace}-{name}-1", **template["metadata"]}
            yield owned_by(item, owner)
        for index in range(item["spec"]["replicas"]):
            pod = faults.item("v1", "Pod", namespace, f"{owner['metadata']['name']}-{index}")
            pod["metadata"] |= {"uid": f"{namespace}-{name}-pod-{index}", **template["metadata"]}
            pod["spec"] = template["spec"] | {"nodeName": next(nodes), "priority": 0}
            pod["status"] = {"phase": "Running", "conditions": READY}
            yield owned_by(owner, pod)


def cluster_file(folder, items, unread=""):
    """Save a snapshot of a cluster with these objects. The kind `unread` was forbidden."""
    status = {"allocatable": {"cpu": "8", "memory": "32Gi", "pods": "110"}, "conditions": READY}
    objects = list(running(items))
    for name in faults.NODES:
        node = faults.item("v1", "Node", "", name, status=status)
        node["metadata"]["labels"] = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux"}
        objects.append(node)
    for name in faults.namespaces():
        objects.append(faults.item("v1", "Namespace", "", name))
        objects += running([faults.item("v1", "ServiceAccount", name, "default")])
    dump, file = folder / "dump.json", folder / "cluster.json"
    dump.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    assert ask("snapshot", str(file), "-f", str(dump), "--complete").code == 0
    if unread:
        saved = json.loads(file.read_text())
        saved["metadata"]["annotations"]["kschedx.io/unread"] = unread
        file.write_text(json.dumps(saved))
    return str(file)


@pytest.fixture(scope="module")
def broken(tmp_path_factory):
    items = [*faults.sound_objects(), *faults.faulty_objects(), *faults.later_limits()]
    return cluster_file(tmp_path_factory.mktemp("audit"), items)


def audit(file, *options):
    return ask("check", "--all", "-f", file, *options)


def found_in(answer):
    findings = json.loads(answer.out)["findings"]
    return {
        (each["rule"], "{kind} {namespace}/{name}".format(**each["object"])) for each in findings
    }


def test_each_waiting_fault_is_named_once_and_nothing_else(broken):
    answer = audit(broken, "-o", "json")
    assert found_in(answer) == faults.EXPECTED
    assert answer.code == 1
    problems = json.loads(answer.out)["problems"]
    assert len(problems) == len(faults.EXPECTED) - 1  # two workloads lack the same class
    severities = [problem["severity"] for problem in problems]
    assert severities == sorted(severities)
    assert all(problem["fixes"] for problem in problems)


def test_the_fix_for_a_route_is_tested_and_has_a_command(broken):
    screen = audit(broken, "-n", "route").out
    assert "both ends then agree (simulated)" in screen
    assert "kubectl patch ingress" in screen


def test_no_fix_for_a_maximum_raises_the_minimum(broken):
    screen = audit(broken, "-n", "max-nodes").out
    assert "minReplicas" not in screen
    assert "(simulated)" in screen


def test_the_list_fits_two_screens_and_speaks_of_no_change(broken):
    assert len(audit(broken).out.splitlines()) <= 80
    words = " ".join(audit(broken, "--details").out.split())
    assert not re.findall(r"(?i).{30}(?:(?:the|this|your) change|manifest|afterwards).{30}", words)


def test_a_claim_that_is_being_deleted_is_not_called_missing(tmp_path):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    claim = faults.item("v1", "PersistentVolumeClaim", "sound", "data", status={"phase": "Bound"})
    claim["metadata"]["deletionTimestamp"] = "2026-03-10T09:00:00Z"
    file = cluster_file(tmp_path, [faults.workload("sound", replicas=1, volumes=volumes), claim])
    screen = " ".join(audit(file).out.split())
    assert "its claim data is being deleted, and goes when the pod stops" in screen
    assert "Create the claim" not in screen


def test_two_budgets_over_one_pod_are_one_problem(tmp_path):
    budgets = [faults.budget("sound", 1), faults.budget("sound", 1)]
    budgets[1]["metadata"]["name"] = "other"
    file = cluster_file(tmp_path, [faults.workload("sound"), *budgets])
    (problem,) = json.loads(audit(file, "-o", "json").out)["problems"]
    assert (problem["rule"], len(problem["objects"])) == ("blocks-drain", 2)


def test_a_fix_says_for_which_of_several_autoscalers_it_is_tested(tmp_path):
    items = [faults.quota("sound", "1")]
    for name in ("api", "web"):
        items += faults.workload("sound", name), faults.autoscaler("sound", 20, name)
    screen = audit(cluster_file(tmp_path, items)).out
    assert "2 objects could not reach their maximum" in screen
    assert "this is tested only for HorizontalPodAutoscaler sound/api" in screen


def test_a_sound_cluster_is_ok(tmp_path):
    answer = audit(cluster_file(tmp_path, faults.sound_objects()), "--fail-on", "risk")
    assert answer.out.startswith(f"OK: no problems in {faults.SOUND_COUNT - 1} workloads")
    assert "Deployment sound/off wants no pods, and is not counted" in " ".join(answer.out.split())
    assert "may still block a drain" in answer.out
    assert answer.code == 0


@pytest.mark.parametrize("kind", ["ResourceQuota", "PriorityClass", "Ingress", "CronJob"])
def test_a_kind_that_was_not_read_is_never_ok(tmp_path, kind):
    items = [item for item in faults.sound_objects() if item["kind"] != kind]
    answer = audit(cluster_file(tmp_path, items, unread=kind), "--fail-on", "risk")
    assert "Not checked:" in answer.out
    assert f"{kind} objects were not read" in " ".join(answer.out.split())
    assert answer.code == 1


def test_one_namespace_without_nodes_is_not_checked():
    answer = audit("example:team", "-o", "json")
    assessment = json.loads(answer.out)["assessment"]
    assert assessment["verdict"] == "not-checked"
    assert "room" in {doubt["code"] for doubt in assessment["doubts"]}


def test_a_namespace_narrows_the_list(broken):
    answer = audit(broken, "-n", "budget", "-o", "json")
    assert found_in(answer) == {("blocks-drain", "PodDisruptionBudget budget/web")}
    assert answer.code == 0
    assert audit(broken, "-n", "budget", "--fail-on", "warning").code == 1
    assert "did you mean" in audit(broken, "-n", "budgte").err.lower()


def test_a_baseline_hides_only_the_known_findings(broken, tmp_path):
    baseline = str(tmp_path / "baseline.json")
    assert audit(broken, "-n", "class", "--write-baseline", baseline).code == 0
    assert audit(broken, "-n", "class", "--baseline", baseline).code == 0
    assert audit(broken, "-n", "account", "--baseline", baseline).code == 1


def test_accept_passes_the_named_workload(broken):
    accept = "--accept", "no-restart=deploy/account/web"
    assert audit(broken, "-n", "account", *accept).code == 0
    assert audit(broken, "-n", "label", *accept).code == 1


@pytest.mark.parametrize("output", ["sarif", "junit", "github", "markdown", "html", "yaml"])
def test_each_format_names_the_fault(broken, output):
    answer = audit(broken, "-n", "account", "-o", output)
    assert "could not replace a pod" in " ".join(answer.out.split())
    assert answer.code == 1


@pytest.mark.parametrize("option", [["web.yaml"], ["--no-cluster"], ["--diff"], ["--base", "old"]])
def test_options_for_manifests_are_refused(option):
    assert "cannot be used with --all" in ask("check", "--all", *option).err


@pytest.mark.parametrize(
    ("target", "namespace"), [("cronjob/job", "large-run"), ("hpa/web", "max-quota")]
)
def test_why_says_the_same_about_one_object(broken, target, namespace):
    (problem,) = json.loads(audit(broken, "-n", namespace, "-o", "json").out)["problems"]
    report = json.loads(ask("why", target, "-n", namespace, "-f", broken, "-o", "json").out)
    assert report["waitingFault"]["message"] == problem["message"]
    assert problem["message"] in report["message"]


@pytest.mark.parametrize("target", ["cronjob/job", "hpa/web"])
def test_why_finds_no_fault_of_a_sound_object(broken, target):
    report = json.loads(ask("why", target, "-n", "sound", "-f", broken, "-o", "json").out)
    assert report["waitingFault"] is None
    assert report["waitingDoubts"] == []


@pytest.mark.parametrize("target", ["cronjob/job", "hpa/web"])
def test_why_says_what_the_audit_has_not_checked(tmp_path, target):
    items = [faults.workload("sound"), faults.autoscaler("sound", 3), faults.cron_job("sound", "1")]
    file = cluster_file(tmp_path, items, unread="ResourceQuota")
    screen = " ".join(ask("why", target, "-n", "sound", "-f", file).out.split())
    assert re.search("Unsure .* ResourceQuota objects were not read", screen)


def test_why_names_the_fault_of_the_workload_that_an_autoscaler_scales(tmp_path):
    items = [faults.workload("sound", priorityClassName="gone"), faults.autoscaler("sound", 3)]
    answer = ask("why", "hpa/web", "-n", "sound", "-f", cluster_file(tmp_path, items), "-o", "json")
    assert json.loads(answer.out)["waitingFault"]["rule"] == "not-created"


def test_a_cron_job_for_another_scheduler_is_not_checked(tmp_path):
    cron_job = faults.cron_job("sound", "100")
    cron_job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["schedulerName"] = "other"
    answer = audit(cluster_file(tmp_path, [cron_job]), "--fail-on", "risk")
    assert "the next Job of CronJob sound/job is not checked" in answer.out
    assert answer.code == 1


@pytest.mark.parametrize(
    ("options", "verdict", "code"),
    [
        (["-n", "account"], "Unsafe", 1),
        (["-n", "account", "--severity", "not-created=warning"], "Caution", 0),
        (["-n", "budget", "--severity", "blocks-drain=error"], "Unsafe", 1),
    ],
)
def test_the_verdict_agrees_with_the_exit_code(broken, options, verdict, code):
    answer = audit(broken, *options)
    assert f"\n{verdict}: 1 " in answer.out
    assert answer.code == code


def test_a_quota_fix_promises_no_rollout_that_another_resource_stops(tmp_path):
    workload = faults.workload("sound")
    workload["spec"]["strategy"] = {"rollingUpdate": {"maxUnavailable": 0}}
    quota = faults.quota("sound", "300m")
    quota["spec"]["hard"]["pods"] = "5"
    file = cluster_file(tmp_path, [workload, quota, faults.autoscaler("sound", 5)])
    screen = " ".join(audit(file).out.split())
    assert "the next rollout gets stuck" in screen
    assert "in that rollout, ResourceQuota compute: 5 of 5 pods" in screen
    assert "includes room" not in screen
    assert "that its autoscaler allows" not in screen  # the fix is for those replicas already


def test_a_namespace_that_a_dump_lacks_is_a_doubt(tmp_path):
    cluster_file(tmp_path, [faults.workload("sound")])
    assert "namespace snoud may not exist" in audit(str(tmp_path / "dump.json"), "-n", "snoud").out


def test_a_healthy_why_mentions_the_audit():
    answer = ask("why", "-n", "shop", "-f", "example:waiting")
    assert "What would fail next: kschedx check --all -n shop -f example:waiting\n" in answer.out
    assert "check --all" not in ask("why", "-f", "example:idle").out


def test_a_baseline_does_not_make_what_was_not_read_ok(tmp_path):
    file = cluster_file(tmp_path, [faults.workload("sound")], unread="ResourceQuota")
    baseline = str(tmp_path / "baseline.json")
    for option in ("--write-baseline", "--baseline"):
        answer = audit(file, option, baseline)
        assert answer.out.startswith("Not checked:")
        assert "Something was not checked" in " ".join(answer.out.split())
        assert answer.code == 0
    assert audit(file, "--baseline", baseline, "--fail-on", "risk").code == 1


def test_why_says_that_the_workload_of_an_autoscaler_is_missing(tmp_path):
    file = cluster_file(tmp_path, [faults.autoscaler("sound", 3)])
    (problem,) = json.loads(audit(file, "-o", "json").out)["problems"]
    report = json.loads(ask("why", "hpa/web", "-n", "sound", "-f", file, "-o", "json").out)
    assert report["waitingFault"]["rule"] == "broken-link"
    assert report["message"] == problem["message"] + "."


@pytest.mark.parametrize(
    ("account", "result"),
    [
        ("gone", "this alone is not enough: ServiceAccount gone does not exist"),
        ("default", "created and scheduled (simulated)"),
    ],
)
def test_the_fix_for_a_suspended_cron_job_is_tested_with_its_next_pod(tmp_path, account, result):
    cron_job = faults.cron_job("sound", "1", suspend=True)
    cron_job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["serviceAccountName"] = account
    for file in (cluster_file(tmp_path, [cron_job]), str(tmp_path / "dump.json")):
        screen = " ".join(ask("why", "cronjob/job", "-n", "sound", "-f", file).out.split())
        assert "1. Resume CronJob job" in screen
        assert result in screen


def test_a_dump_of_namespaces_names_what_it_lacks(tmp_path):
    items = list(running([faults.workload("shop"), faults.workload("blog")]))
    (file := tmp_path / "all.json").write_text(json.dumps({"kind": "List", "items": items}))

    answer = audit(str(file), "--fail-on", "risk")

    assert answer.code == 1
    assert "PodDisruptionBudget" in answer.out


def test_a_file_that_does_not_show_a_required_secret_is_not_checked(tmp_path):
    needing = faults.workload("sound")
    needing["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [
        {"secretRef": {"name": "db"}}
    ]

    assessment = json.loads(audit(cluster_file(tmp_path, [needing]), "-o", "json").out)[
        "assessment"
    ]

    assert [doubt["code"] for doubt in assessment["doubts"]] == ["reference"]


def test_an_idle_workload_is_tested_if_an_autoscaler_may_start_it(tmp_path):
    idle = faults.workload("sound", "off", replicas=0, priorityClassName="gone")
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "off"}
    spec = {"scaleTargetRef": target, "maxReplicas": 3, "metrics": [{"type": "External"}]}
    scaler = faults.item("autoscaling/v2", "HorizontalPodAutoscaler", "sound", "keda", spec=spec)
    running_one = faults.workload("sound")

    answer = audit(cluster_file(tmp_path, [idle, scaler, running_one]), "-o", "json")

    assert found_in(answer) == {("cannot-scale-up", "Deployment sound/off")}


@pytest.mark.parametrize(("name", "is_named"), [("web", True), ("mail", False)])
def test_a_missing_service_is_said_to_be_in_another_namespace(tmp_path, name, is_named):
    _, ingress = faults.routed("route", 80)
    service, _ = faults.routed("max-nodes", 80, name)

    screen = " ".join(audit(cluster_file(tmp_path, [ingress, service]), "-n", "route").out.split())

    assert "which does not exist" in screen
    assert ("a Service of that name is in namespace max-nodes" in screen) == is_named
    assert "Create Service web in namespace route, or name another one in Ingress" in screen


@pytest.mark.parametrize(
    ("reason", "unready_since", "waits_for", "is_failing"),
    [
        ("Unknown", "11:59", "", False),
        ("Error", "11:59", "", True),
        ("Unknown", "09:00", "", True),
        ("Unknown", "11:59", "CreateContainerConfigError", True),
    ],
    ids=["restart of the node", "crash", "unready for long", "cannot start again"],
)
def test_a_pod_that_restarts_with_its_node_is_not_failing(
    tmp_path, reason, unready_since, waits_for, is_failing
):
    *owners, restarted = clusters.deployment("web", "1", "a")
    last_exit = {"exitCode": 255, "reason": reason, "finishedAt": "2026-03-02T11:59:00Z"}
    state = {"running": {"startedAt": "2026-03-02T11:59:30Z"}}
    status = {"name": "c", "restartCount": 1, "lastState": {"terminated": last_exit}}
    status["state"] = {"waiting": {"reason": waits_for}} if waits_for else state
    unready = {"type": "Ready", "status": "False"}
    unready["lastTransitionTime"] = f"2026-03-02T{unready_since}:00Z"
    restarted["status"] |= {"conditions": [unready], "containerStatuses": [status]}
    node = clusters.node("a")
    node["metadata"]["creationTimestamp"] = "2026-03-02T12:00:00Z"  # the time of the dump
    file = tmp_path / "dump.json"
    items = [node, *owners, restarted]
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    manifest = tmp_path / "web.json"
    manifest.write_text(json.dumps(manifest_of(owners[0])))

    for subject in ("--all", str(manifest)):
        found = found_in(ask("check", subject, "-f", str(file), "--complete", "-o", "json"))
        assert (("already-failing", "Deployment default/web") in found) == is_failing
