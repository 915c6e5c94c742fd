"""A commit may raise the replicas, and replace a generated ConfigMap that Flux then prunes."""

import json

import pytest

from tests.findings.sets import workload
from tests.input.repository.trees import (
    as_yaml,
    commit,
    findings,
    flux_kustomization,
    needs_programs,
    write,
)

pytestmark = needs_programs


def app(level, replicas, **spec):
    item = json.loads(workload("Deployment", "web", 1, "100m").removeprefix("---"))
    item["spec"] |= {"replicas": replicas, **spec}
    pod_spec = item["spec"]["template"]["spec"]
    pod_spec["containers"][0]["volumeMounts"] = [{"name": "a", "mountPath": "/etc/web"}]
    pod_spec["volumes"] = [{"name": "a", "configMap": {"name": "web"}}]
    generators = [{"name": "web", "literals": [f"level={level}"]}] if level else []
    listed = {"namespace": "prod", "resources": ["web.yaml"], "configMapGenerator": generators}
    return {
        "cluster/app.yaml": flux_kustomization("app", "./app", prune=True),
        "app/kustomization.yaml": as_yaml(listed),
        "app/web.yaml": as_yaml(item),
    }


def messages():
    return " ".join(message for _, message in findings(".", "--no-cluster", "--base-ref=HEAD"))


@pytest.mark.parametrize(("before", "after"), [(1, 1), (1, 2), (2, 9)])
def test_a_surplus_pod_of_the_old_revision_is_no_problem(before, after):
    commit(app("info", before))
    write(app("debug", after))

    assert messages() == ""


def test_a_paused_deployment_is_still_reported():
    commit(app("info", 1, paused=True))
    write(app("debug", 2, paused=True))

    assert "would be held after 0 of 2 pods" in messages()


def test_a_config_map_that_really_goes_is_reported():
    commit(app("info", 1))
    write(app("", 2))

    assert "needs ConfigMap web" in messages()
