"""What a pipeline, a controller or an operator may still fill in is told from what is broken."""

import pytest
import yaml

from kschedx.model.snapshot.yaml_values import documents
from tests.input.repository.trees import (
    check,
    commit,
    deployment,
    findings,
    flux_kustomization,
    report,
    resource,
    write,
)

pytestmark = pytest.mark.usefixtures("any_definition")

CHANGE = ".", "--no-cluster", "--base-ref", "HEAD"


def web(container=(), **pod):
    value = next(documents(deployment(), "")).value
    spec = value["spec"]["template"]["spec"]
    spec["containers"][0].update(container)
    spec.update(pod)
    value["metadata"]["namespace"] = "prod"
    return yaml.safe_dump(value)


@pytest.mark.parametrize(
    ("old", "new", "severity"),
    [
        ("web:1", f"@sha256:{'1' * 64}", "error"),
        ("web:1", "web:1:2", "error"),
        ("web:1", "Web:2", "error"),
        ("web:1", "web:", "warning"),
        ("web:1", "IMAGE", "warning"),
        ("web:1", "web:${TAG}", "warning"),
        ("web:1", "<image>", "warning"),
        ("web:TAG", ":latest", "warning"),
        (None, ":latest", "warning"),
    ],
)
def test_an_image_is_an_error_if_the_change_breaks_a_valid_one(old, new, severity):
    commit({"web.yaml": web({"image": old})} if old else {"README.md": ""})
    write({"web.yaml": web({"image": new})})

    found = report(*CHANGE)["findings"]

    assert [(each["rule"], each["severity"]) for each in found] == [("never-starts", severity)]


def on_claim(name, image):
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
    text = resource("v1", "PersistentVolumeClaim", name, "prod", spec=claim)
    return {"web.yaml": web({"image": image}, volumes=volumes) + text}


@pytest.mark.parametrize(
    ("claim", "start", "outcome"), [("new", "the next", "passes"), ("old", "a", "at-risk")]
)
def test_only_a_claim_of_the_old_pod_can_block_this_rollout(claim, start, outcome):
    commit(on_claim("old", "web:1"))
    write(on_claim(claim, "web:2"))

    answer = report(*CHANGE, "--no-prune")

    assert answer["findings"][0]["message"].startswith(f"{start} rollout of Deployment")
    assert answer["outcome"] == outcome
    assert ("The change is at risk." in answer["message"]) == (outcome == "at-risk")


def export(key):
    to = {"kind": "configmap", "name": "outputs", "key": key}
    return resource("services.k8s.aws/v1alpha1", "FieldExport", "url", spec={"to": to})


@pytest.mark.parametrize(
    ("data", "beside", "is_undefined"),
    [
        ({}, "", False),
        ({"a": "b"}, export("url"), False),
        ({"a": "b"}, "", True),
        ({}, export("other"), True),
    ],
)
def test_a_variable_that_a_controller_writes_is_not_undefined(data, beside, is_undefined):
    variables = {
        "substitute": {"b": "c"},
        "substituteFrom": [{"kind": "ConfigMap", "name": "outputs"}],
    }
    sync = flux_kustomization("settings", "settings")
    sync += flux_kustomization("web", "web", postBuild=variables, targetNamespace="prod")
    write(
        {
            "sync/all.yaml": sync,
            "settings/all.yaml": resource("v1", "ConfigMap", "outputs", data=data) + beside,
            "web/web.yaml": web({"env": [{"name": "URL", "value": "${url}"}]}),
        }
    )

    assert ("url is not defined" in check("sync", "--no-cluster").out) == is_undefined


def monitoring(kind, port):
    spec = {"replicas": 1, "podMetadata": {"labels": {"team": "a"}}}
    service = {"selector": {"team": "a"}, "ports": [{"port": 9090, "targetPort": port}]}
    text = resource("monitoring.coreos.com/v1", kind, "a", spec=spec)
    return {"all.yaml": text + resource("v1", "Service", "a", spec=service)}


@pytest.mark.parametrize("kind", ["Prometheus", "Alertmanager"])
def test_a_port_that_an_operator_adds_is_not_missing(kind):
    commit(monitoring(kind, 9090))
    write(monitoring(kind, "web"))

    assert findings(".", "--no-cluster") == findings(*CHANGE) == []
