"""Of two manifests with one name, the earlier one is checked or reported, unless it is harmless."""

import pytest

from tests.changes.detection.recordings import tried
from tests.input.repository.trees import (
    CLUSTER,
    URL,
    application,
    as_yaml,
    chart,
    deployment,
    faulty,
    findings,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs


def manifest(api_version, kind, hook="", metadata=None, **fields):
    annotations = {"helm.sh/hook": hook} if hook else {}
    metadata = (metadata or {"name": "x"}) | {"annotations": annotations}
    return as_yaml({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields})


def pod_spec(memory):
    container = {"name": "main", "image": "app:1", "resources": {"limits": {"memory": memory}}}
    return {"restartPolicy": "Never", "containers": [container]}


def job(hook, memory="64Mi", **metadata):
    return manifest(
        "batch/v1", "Job", hook, metadata, spec={"template": {"spec": pod_spec(memory)}}
    )


def cron_job(memory):
    job_template = {"spec": {"template": {"spec": pod_spec(memory)}}}
    return manifest("batch/v1", "CronJob", spec={"schedule": "@daily", "jobTemplate": job_template})


def settings(hook="", **data):
    return manifest("v1", "ConfigMap", hook, data=data)


def write_chart(earlier, later):
    write(chart("app", **{"templates/a.yaml": earlier, "templates/b.yaml": later}))


NEVER_STARTS = "512m"
LEFT_OUT = {
    "hooks of two events": (job("pre-install", NEVER_STARTS), job("post-upgrade")),
    "equal pods at another time": (job("pre-upgrade"), job("post-upgrade")),
    "a test of the same name": (job("pre-upgrade", NEVER_STARTS), job("test")),
    "only one states its namespace": (
        job("pre-install", NEVER_STARTS, name="x", namespace="prod"),
        job("post-upgrade"),
    ),
    "pods": (
        manifest("v1", "Pod", "pre-upgrade", spec=pod_spec(NEVER_STARTS)),
        manifest("v1", "Pod", "post-upgrade", spec=pod_spec("64Mi")),
    ),
    "Deployments": (faulty(), deployment()),
    "CronJobs": (cron_job(NEVER_STARTS), cron_job("64Mi")),
    "other keys": (settings("pre-install", a="1"), settings("pre-upgrade", b="1")),
}
HARMLESS = {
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
