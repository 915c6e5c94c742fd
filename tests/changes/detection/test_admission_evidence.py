"""Policies are evaluated for all that admission sees. A dead webhook refuses what it matches."""

import pytest

from tests.changes.detection.manifests import both_reports, manifest, running
from tests.changes.detection.policy_cases import (
    NAMESPACE,
    NEW_TAG,
    POD,
    PODS,
    RUNNING,
    changed,
    policy,
    rule,
    snapshot_of,
    webhook,
)
from tests.changes.detection.recordings import merged, report_of, tried
from tests.input.repository.trees import chart, needs_programs, write

RESTART = "kubectl rollout restart deploy/new -n prod"
DISKS = manifest("storage.k8s.io/v1", "StorageClass", "disks", provisioner="disks.example")
LIMITS = "object.spec.containers.all(c, has(c.resources.limits))"


def verdict(report):
    return report["assessment"]["verdict"]


def created(items, year):
    return [
        merged(each, ["metadata", "creationTimestamp"], f"{year}-01-01T00:00:00Z") for each in items
    ]


@pytest.mark.parametrize(
    ("test", "tag", "evaluated", "saved"),
    [
        ("c.image.startsWith('registry.example/')", "2", "ok", "ok"),
        ("!c.image.endsWith('-SNAPSHOT')", "2", "ok", "not-checked"),
        ("!c.image.endsWith('-SNAPSHOT')", "2-SNAPSHOT", "refused", "not-checked"),
        ("c.image.startsWith('registry.example/app:1')", "2", "refused", "not-checked"),
        ("c.imagePullPolicy != 'Never'", "2", "ok", "not-checked"),
    ],
)
def test_a_new_tag_is_judged_by_the_expression(test, tag, evaluated, saved, tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, *policy(f"{POD}.containers.all(c, {test})"))
    new = changed(image=f"registry.example/app:{tag}")

    assert verdict(both_reports(tmp_path, new, cluster=cluster)[1]) == evaluated
    assert verdict(both_reports(tmp_path, new, cluster=snapshot_of(cluster, tmp_path))[1]) == saved


@pytest.mark.parametrize(
    ("more", "expected"), [("", "not-checked"), (" || object.spec.replicas == 1", "ok")]
)
def test_a_policy_that_decides_by_the_user_may_refuse_any_write(more, expected, tmp_path):
    rules = policy(f"request.userInfo.username == 'git'{more}")
    cluster = running(tmp_path, NAMESPACE, RUNNING, *rules)

    assert {verdict(each) for each in both_reports(tmp_path, NEW_TAG, cluster=cluster)} == {
        expected
    }
    assert verdict(tried(snapshot_of(cluster, tmp_path), RESTART)) == "not-checked"


@pytest.mark.parametrize("script", [RESTART, "kubectl delete pods --all -n prod"])
@pytest.mark.parametrize(
    ("expression", "year", "expected"),
    [
        (LIMITS, 2026, "stuck"),
        ("params.isOpen", 2026, "may-be-refused"),
        ("params.isOpen", 2024, ""),
    ],
)
def test_running_pods_prove_nothing_of_a_newer_policy(expression, year, expected, script, tmp_path):
    rules = created(policy(expression, PODS), year)
    cluster = running(tmp_path, NAMESPACE, *created([RUNNING], 2025), *rules)

    for report in (tried(cluster, script), report_of("check", "--all", "--no-config", *cluster)):
        issues = *report["assessment"]["risks"], *report["assessment"]["doubts"]
        codes = "".join(each["code"] for each in issues if "policy" in each["message"])
        assert codes.replace("loss", "stuck") == expected  # deleted pods do not come back


@pytest.mark.parametrize("dead", [False, True])
def test_refused_pods_do_not_count_as_ready(dead, tmp_path):
    rules = [calling()] if dead else policy(LIMITS, PODS)
    cluster = running(tmp_path, NAMESPACE, RUNNING, *rules)

    report = tried(cluster, "kubectl delete pods --all -n prod")

    assert [each["after"]["max"] for each in report["effects"]] == [0]


@pytest.mark.parametrize(("labels", "is_denied"), [({}, True), ({"team": "a"}, False)])
def test_a_policy_sees_the_claims_of_a_stateful_set(labels, is_denied, tmp_path):
    rules = policy("'team' in object.metadata.labels", rule("persistentvolumeclaims", ""))
    size = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claims = [
        {
            "metadata": {"name": "data", "labels": labels},
            "spec": size | {"storageClassName": "disks"},
        }
    ]
    new = merged(RUNNING | {"kind": "StatefulSet"}, ["spec", "volumeClaimTemplates"], claims)

    for report in both_reports(tmp_path, new, cluster=running(tmp_path, NAMESPACE, DISKS, *rules)):
        assert verdict(report) == ("stuck" if is_denied else "ok")


@pytest.mark.parametrize(("replicas", "expected"), [(2, "ok"), (3, "refused")])
def test_a_policy_sees_a_scale(replicas, expected, tmp_path):
    rules = policy("object.spec.replicas <= 2", rule("deployments/scale"))
    cluster = running(tmp_path, NAMESPACE, RUNNING, *rules)

    script = f"kubectl scale deploy/new -n prod --replicas={replicas}"

    assert verdict(tried(cluster, script, "--no-fixes")) == expected


def test_a_policy_sees_the_evictions_of_a_drain(tmp_path):
    rules = policy("params.isOpen", rule("pods/eviction", ""))
    cluster = running(tmp_path, NAMESPACE, RUNNING, *rules)

    assert "may refuse the evictions" in str(report_of("simulate-drain", "n1", *cluster))


def calling(on=PODS, port=443, **fields):
    service = {"namespace": "prod", "name": "guard", "port": port}
    return webhook(on, clientConfig={"service": service}, **fields)


def guard(**spec):
    spec = {"type": "ClusterIP", "selector": {"app": "new"}, "ports": [{"port": 443}]} | spec
    return manifest("v1", "Service", "guard", spec=spec)


WEBHOOKS = {
    "no Service": ([calling()], "stuck"),
    "for Deployments": ([calling(rule())], "refused"),
    "no such port": ([calling(port=8443), guard()], "stuck"),
    "no Ready pod": ([calling(), guard(selector={"app": "gone"})], "stuck"),
    "with a condition": ([calling(matchConditions=[{"name": "a"}])], "not-checked"),
    "it answers": ([calling(), guard()], "ok"),
    "it fails open": ([calling(failurePolicy="Ignore")], "ok"),
    "a URL": ([webhook(clientConfig={"url": "https://guard.example"})], "ok"),
    "no selector": ([calling(), guard(selector={})], "ok"),
    "an external name": ([calling(port=1), guard(type="ExternalName", selector={})], "ok"),
    "another group": ([calling(rule("*/*", "cert-manager.io"))], "ok"),
}


@pytest.mark.parametrize("name", WEBHOOKS)
def test_a_webhook_without_an_endpoint_refuses_what_it_matches(name, tmp_path):
    objects, expected = WEBHOOKS[name]
    cluster = running(tmp_path, NAMESPACE, RUNNING, *objects)

    for source in (cluster, snapshot_of(cluster, tmp_path)):
        assert verdict(tried(source, RESTART, "--no-fixes")) == expected


@needs_programs
@pytest.mark.parametrize(("driver", "expected"), [("", "refused"), ("configmap", "not-checked")])
def test_a_dead_webhook_refuses_the_record_of_helm(driver, expected, tmp_path, monkeypatch):
    monkeypatch.setenv("HELM_DRIVER", driver)
    write(chart(str(tmp_path / "app")))
    cluster = running(tmp_path, NAMESPACE, RUNNING, calling(rule("secrets", "")))

    script = f"helm install app {tmp_path / 'app'} -n prod"

    assert verdict(tried(cluster, script, "--no-fixes")) == expected


def test_the_audit_reports_a_dead_webhook(tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, calling())

    assert "prod/guard does not exist" in str(report_of("check", "--all", "--no-config", *cluster))


@pytest.mark.parametrize(
    ("script", "is_named"),
    [
        ("delete svc guard", True),
        ("""patch svc guard --type=merge -p '{"spec":{"ports":[{"port":8443}]}}'""", True),
        ("label svc guard a=b", False),
        ("delete svc/guard validatingwebhookconfiguration/rules", False),
    ],
)
def test_a_change_may_take_the_service_of_a_webhook(script, is_named, tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, calling(), guard())

    report = tried(cluster, f"kubectl -n prod {script}", "--no-fixes")

    assert ("webhook check.example.com" in str(report["assessment"]["risks"])) is is_named
