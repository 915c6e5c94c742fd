"""A change of a pod template gets the same tests in a CronJob, a Job and a Deployment.

That includes the fields which kschedx's types lack, such as hostPID and envFrom.
"""

import json

import pytest

from tests.changes.detection.manifests import manifest, running, saved, template
from tests.changes.detection.recordings import merged, report_of, tried
from tests.input.repository.trees import needs_programs
from tests.questions import ask

KNOWN_KEY = {"name": "K", "valueFrom": {"secretKeyRef": {"name": "known", "key": "k"}}}
MISSING_KEY = {"name": "P", "valueFrom": {"secretKeyRef": {"name": "known", "key": "nope"}}}
OF_RELEASE = {"meta.helm.sh/release-name": "r", "meta.helm.sh/release-namespace": "prod"}

# Each has the verdict, the new fields of the container, and those of the pod.
CHANGES = {
    "hostPID": ("stuck", {}, {"hostPID": True}),
    "privileged": ("stuck", {"securityContext": {"privileged": True}}, {}),
    "a missing account": ("stuck", {}, {"serviceAccountName": "nope"}),
    "user 0": ("stuck", {}, {"securityContext": {"runAsNonRoot": True, "runAsUser": 0}}),
    "a priority without a class": ("stuck", {}, {"priority": 5}),
    "an unread Secret": ("not-checked", {"envFrom": [{"secretRef": {"name": "nope"}}]}, {}),
    "an unread key": ("not-checked", {"env": [KNOWN_KEY, MISSING_KEY]}, {}),
    "an optional Secret": ("ok", {"envFrom": [{"secretRef": {"name": "x", "optional": True}}]}, {}),
    "another account": ("ok", {}, {"serviceAccountName": "other"}),
    "a command": ("ok", {"command": ["run"]}, {}),
    "an image": ("ok", {"image": "app:2"}, {}),
    "nothing": ("ok", {}, {}),
}


def workload(kind, container=(), pod=()):
    """Return a manifest whose pods need a key of the Secret known."""
    container, pod = {"env": [KNOWN_KEY], **dict(container)}, dict(pod)
    if kind in ("CronJob", "Job"):
        spec = {"template": template(container, restartPolicy="Never", **pod)}
        if kind == "CronJob":
            spec = {"schedule": "0 * * * *", "jobTemplate": {"spec": spec}}
        return manifest("batch/v1", kind, spec=spec)
    spec = {"selector": {"matchLabels": {"app": "new"}}, "template": template(container, **pod)}
    return manifest("apps/v1", kind, spec=spec)


def cluster_with(folder, *items):
    """Return the options for a cluster whose namespace enforces the level baseline."""
    labels = {"pod-security.kubernetes.io/enforce": "baseline"}
    metadata = {"name": "prod", "labels": labels}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}
    accounts = (manifest("v1", "ServiceAccount", name) for name in ("default", "other"))
    return running(folder, namespace, *accounts, *items)


def as_snapshot(folder, cluster):
    file = str(folder / "snapshot.json")
    assert ask("snapshot", *cluster, file).code == 0
    return "-f", file


def patch_command(kind, container=(), pod=()):
    spec = {"containers": [{"name": "app", **dict(container)}], **dict(pod)}
    patch = {"spec": {"template": {"spec": spec}}}
    if kind == "CronJob":
        patch = {"spec": {"jobTemplate": patch}}
    return f"kubectl patch {kind} new -n prod -p '{json.dumps(patch)}'"


def verdict_of(cluster, script):
    return tried(cluster, script, "--no-fixes")["assessment"]["verdict"]


@pytest.mark.parametrize("source", ["dump", "snapshot"])
@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("kind", ["CronJob", "Deployment"])
def test_patch_apply_and_check_give_the_same_verdict(kind, change, source, tmp_path):
    verdict, container, pod = CHANGES[change]
    cluster = cluster_with(tmp_path, workload(kind))
    if source == "snapshot":
        cluster = as_snapshot(tmp_path, cluster)
    file = saved(tmp_path, workload(kind, container, pod))

    assert verdict_of(cluster, patch_command(kind, container, pod)) == verdict
    assert verdict_of(cluster, f"kubectl apply -f {file}") == verdict
    assert report_of("check", file, "--no-config", *cluster)["assessment"]["verdict"] == verdict


@needs_programs
@pytest.mark.parametrize("change", ["hostPID", "a missing account", "an unread Secret", "an image"])
def test_helm_finds_the_same_issues_in_a_cron_job_as_in_a_deployment(change, tmp_path):
    verdict, container, pod = CHANGES[change]
    (tmp_path / "app" / "templates").mkdir(parents=True)
    (tmp_path / "app" / "Chart.yaml").write_text("{apiVersion: v2, name: app, version: 1.0.0}")
    expected = {"stuck": {"stuck"}, "not-checked": {"reference"}, "ok": set()}[verdict]

    for kind in ("CronJob", "Deployment"):
        cluster = cluster_with(tmp_path, workload(kind))
        stored = json.loads((tmp_path / "cluster.json").read_text())
        for item in (item for item in stored["items"] if item["kind"] == kind):
            item["metadata"]["annotations"] = OF_RELEASE
        (tmp_path / "cluster.json").write_text(json.dumps(stored))
        new = json.dumps(workload(kind, container, pod))
        (tmp_path / "app" / "templates" / "app.yaml").write_text(new)

        script = f"helm upgrade r {tmp_path / 'app'} -n prod --reset-values"
        found = tried(cluster, script, "--no-fixes")["assessment"]

        codes = {issue["code"] for issue in (*found["risks"], *found["doubts"])}
        assert codes - {"helm-snapshot"} == expected


@pytest.mark.parametrize("change", [name for name in CHANGES if CHANGES[name][0] == "stuck"])
def test_a_new_job_is_stuck_for_the_same_fields(change, tmp_path):
    _, container, pod = CHANGES[change]
    file = saved(tmp_path, workload("Job", container, pod))

    assert verdict_of(cluster_with(tmp_path), f"kubectl apply -f {file}") == "stuck"


@pytest.mark.parametrize("change", CHANGES)
def test_the_replacements_under_on_delete_get_the_same_tests(change, tmp_path):
    verdict, container, pod = CHANGES[change]
    strategy = {"serviceName": "new", "updateStrategy": {"type": "OnDelete"}}
    stateful_set = merged(workload("StatefulSet"), ["spec"], strategy)
    stateful_set["status"] = {"currentRevision": "old", "updateRevision": "old"}
    owner = {"kind": "StatefulSet", "name": "new", "uid": "new", "controller": True}
    labels = {"app": "new", "controller-revision-hash": "old"}
    old_pod = manifest(
        "v1",
        "Pod",
        "new-0",
        metadata={"labels": labels, "ownerReferences": [owner]},
        spec=stateful_set["spec"]["template"]["spec"] | {"nodeName": "n1"},
        status={"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    )
    cluster = cluster_with(tmp_path, stateful_set, old_pod)

    found = tried(cluster, patch_command("StatefulSet", container, pod), "--no-fixes")["assessment"]

    assert any(risk["code"] == "no-restart" for risk in found["risks"]) is (verdict == "stuck")
    assert bool(found["doubts"]) is (verdict == "not-checked")


@pytest.mark.parametrize("source", ["dump", "snapshot"])
@pytest.mark.parametrize(("values", "verdict"), [((True, False), "ok"), ((False, True), "stuck")])
def test_the_last_change_of_a_field_counts(values, verdict, source, tmp_path):
    cluster = cluster_with(tmp_path, workload("CronJob"))
    if source == "snapshot":
        cluster = as_snapshot(tmp_path, cluster)
    lines = [patch_command("CronJob", pod={"hostPID": value}) for value in values]
    lines.append("kubectl label cronjob new -n prod team=ops")

    assert verdict_of(cluster, "\n".join(lines)) == verdict


@pytest.mark.parametrize(("pod", "verdict"), [({}, "ok"), ({"hostPID": True}, "stuck")])
def test_a_resumed_cron_job_is_tested_with_all_its_fields(pod, verdict, tmp_path):
    suspended = merged(workload("CronJob", pod=pod), ["spec", "suspend"], value=True)
    script = """kubectl patch cronjob new -n prod -p '{"spec":{"suspend":false}}'"""

    assert verdict_of(cluster_with(tmp_path, suspended), script) == verdict


def test_a_secret_that_the_input_shows_to_be_missing_stops_the_next_run(tmp_path):
    secret = manifest("v1", "Secret", "known", data={"k": "eA=="})
    cluster = cluster_with(tmp_path, secret, workload("CronJob"))
    _, container, _ = CHANGES["an unread Secret"]

    assert verdict_of(cluster, patch_command("CronJob", container)) == "stuck"


def test_a_new_schedule_is_not_blamed_for_a_template_that_was_refused_before(tmp_path):
    cluster = cluster_with(tmp_path, workload("CronJob", pod={"hostPID": True}))
    script = """kubectl patch cronjob new -n prod -p '{"spec":{"schedule":"5 * * * *"}}'"""

    assert verdict_of(cluster, script) == "ok"


@pytest.mark.parametrize("kind", ["CronJob", "Deployment"])
def test_check_accepts_an_image_that_ko_replaces(kind, tmp_path):
    file = saved(tmp_path, workload(kind, {"image": "ko://example.com/app"}))

    report = report_of("check", file, "--no-config", *cluster_with(tmp_path, workload(kind)))

    assert report["assessment"]["verdict"] == "ok"
