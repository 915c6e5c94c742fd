"""Of two manifests with one name, the earlier one is checked or reported, unless it is harmless."""

import re

import pytest

from tests.changes.detection.recordings import tried
from tests.input.repository.trees import (
    CLUSTER,
    URL,
    application,
    as_yaml,
    chart,
    check,
    commit,
    deployment,
    faulty,
    findings,
    lines_at_fault,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs


def manifest(api_version, kind, hook="", metadata=None, policy="", **fields):
    annotations = {"helm.sh/hook": hook} if hook else {}
    annotations |= {"helm.sh/hook-delete-policy": policy} if policy else {}
    metadata = (metadata or {"name": "x"}) | {"annotations": annotations}
    return as_yaml({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields})


def pod_spec(memory):
    container = {"name": "main", "image": "app:1", "resources": {"limits": {"memory": memory}}}
    return {"restartPolicy": "Never", "containers": [container]}


def job(hook, memory="64Mi", policy="", **metadata):
    return manifest(
        "batch/v1", "Job", hook, metadata, policy, spec={"template": {"spec": pod_spec(memory)}}
    )


def cron_job(memory):
    job_template = {"spec": {"template": {"spec": pod_spec(memory)}}}
    return manifest("batch/v1", "CronJob", spec={"schedule": "@daily", "jobTemplate": job_template})


def settings(hook="", **data):
    return manifest("v1", "ConfigMap", hook, data=data)


def write_chart(earlier, later):
    write(chart("app", **{"templates/a.yaml": earlier, "templates/b.yaml": later}))


NEVER_STARTS = "512m"
SIMULATED = {
    "hooks of two events": (job("pre-install", NEVER_STARTS), job("post-upgrade")),
    "hooks of one event": (job("pre-install", NEVER_STARTS), job("pre-install")),
    "a test of the same name": (job("pre-upgrade", NEVER_STARTS), job("test")),
    "only one states its namespace": (
        job("pre-install", NEVER_STARTS, name="x", namespace="prod"),
        job("post-upgrade"),
    ),
    "pods": (
        manifest("v1", "Pod", "pre-upgrade", spec=pod_spec(NEVER_STARTS)),
        manifest("v1", "Pod", "post-upgrade", spec=pod_spec("64Mi")),
    ),
    "deleted on success": (
        job("pre-install", NEVER_STARTS, policy="hook-succeeded"),
        job("post-install", policy="hook-succeeded"),
    ),
}
LEFT_OUT = {
    "a hook that meets the other": (job("pre-install"), job("post-install", policy="hook-failed")),
    "deleted only after their event": (
        job("pre-install", "32Mi", policy="hook-succeeded"),
        job("pre-install", policy="hook-succeeded"),
    ),
    "an ordinary Job and a hook": (job("", NEVER_STARTS), job("post-install")),
    "Deployments": (faulty(), deployment()),
    "CronJobs": (cron_job(NEVER_STARTS), cron_job("64Mi")),
    "other keys": (settings("pre-install", a="1"), settings("pre-upgrade", b="1")),
}
HARMLESS = {
    "hooks that both run": (
        job("pre-install,pre-upgrade"),
        job("post-install,post-upgrade", "32Mi"),
    ),
    "equal manifests": (job("pre-upgrade"), job("pre-upgrade")),
    "an earlier test": (job("test", NEVER_STARTS), job("pre-upgrade")),
    "generated names": (
        job("pre-install", generateName="x-"),
        job("pre-upgrade", generateName="x-"),
    ),
    "other values": (settings(a="1"), settings("pre-install", a="2")),
}


@pytest.mark.parametrize(("earlier", "later"), LEFT_OUT.values(), ids=LEFT_OUT)
def test_an_earlier_manifest_of_a_chart_is_not_checked(earlier, later):
    write_chart(earlier, later)

    (finding,) = report("app", "--no-cluster", "-n", "prod")["findings"]

    assert (finding["rule"], finding["place"]["file"]) == ("not-checked", "app/templates/a.yaml")
    assert "a later manifest has the same name" in finding["message"]


@pytest.mark.parametrize(("earlier", "later"), HARMLESS.values(), ids=HARMLESS)
def test_a_repetition_that_hides_nothing_is_not_reported(earlier, later):
    write_chart(earlier, later)

    assert findings("app", "--no-cluster") == []


def test_argo_cd_deploys_only_the_last_manifest():
    write_chart(job("pre-install", NEVER_STARTS), job("post-upgrade"))
    write({"apps/web.yaml": application("web", source={"repoURL": URL, "path": "app"})})

    assert findings("apps", "--no-cluster") == []


def installed(*options):
    write({"../cluster.yaml": CLUSTER})
    script = " ".join(("helm install app app", *options))
    return str(tried(("-f", "../cluster.yaml", "-n", "prod", "--no-fixes"), script))


def test_try_doubts_different_manifests_of_one_object():
    write_chart(faulty(), deployment())

    assert "the chart has different manifests for Deployment prod/web" in installed()


@pytest.mark.parametrize(("server_side", "is_doubted"), [("true", False), ("false", True)])
def test_equal_manifests_fail_only_a_client_side_install(server_side, is_doubted):
    write_chart(deployment(), deployment())

    answer = installed(f"--server-side={server_side}")

    assert ("Deployment prod/web more than once" in answer) is is_doubted


@pytest.mark.parametrize(("earlier", "later"), SIMULATED.values(), ids=SIMULATED)
def test_an_earlier_hook_that_runs_alone_is_checked(earlier, later):
    write_chart(earlier, later)

    (finding,) = report("app", "--no-cluster", "-n", "prod")["findings"]

    assert (finding["severity"], finding["place"]["file"]) == ("error", "app/templates/a.yaml")


@pytest.mark.parametrize("large", ["a", "b"])
def test_a_hook_that_does_not_fit_fails_at_its_own_line(large):
    memory = {"a": "64Mi", "b": "64Mi", large: "900Gi"}
    write_chart(job("post-install", memory["a"]), job("pre-install", memory["b"]))
    write({"../cluster.yaml": CLUSTER})

    code, screen, _ = check("app", "-n", "prod")
    ((file, line),) = lines_at_fault("app", "-n", "prod")

    assert code == 1
    assert "not checked" not in screen
    assert file == f"app/templates/{large}.yaml"
    assert "900Gi" in line


def test_the_api_server_validates_an_earlier_hook():
    write_chart(job("pre-install").replace("Never", "Always"), job("post-install"))

    ((file, line),) = lines_at_fault("app", "--no-cluster")

    assert file == "app/templates/a.yaml"
    assert "Always" in line


def test_what_an_earlier_hook_needs_is_assumed_without_a_cluster():
    spec = pod_spec("64Mi") | {"priorityClassName": "high", "nodeSelector": {"disk": "ssd"}}
    earlier = manifest("batch/v1", "Job", "pre-install", spec={"template": {"spec": spec}})
    write_chart(earlier, job("post-install"))

    assert findings("app", "--no-cluster") == []


@pytest.mark.parametrize("wrong", ["a", "b"])
def test_the_patch_changes_the_hook_at_fault(wrong):
    memory = {"a": "64Mi", "b": "64Mi", wrong: NEVER_STARTS}
    write_chart(job("post-install", memory["a"]), job("pre-install", memory["b"]))

    _, patch, _ = check("app", "--no-cluster", "--diff")

    assert re.findall(r"(?m)^\+\+\+ .*/(\w+)\.yaml", patch) == [wrong]


def test_a_change_of_only_the_earlier_hook_fails_against_the_base():
    write_chart(job("pre-upgrade"), job("post-upgrade"))
    commit({})
    write_chart(job("pre-upgrade", NEVER_STARTS), job("post-upgrade"))

    (finding,) = report("app", "--no-cluster", "--base-ref", "HEAD")["findings"]

    assert (finding["severity"], finding["place"]["file"]) == ("error", "app/templates/a.yaml")
