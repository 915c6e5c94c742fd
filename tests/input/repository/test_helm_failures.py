"""A Helm command can fail for the Secret of its release, or for a claim that it waits for."""

import random

import pytest

from tests.changes.detection.recordings import tried
from tests.input.repository.trees import (
    CLUSTER,
    as_yaml,
    chart,
    claim,
    needs_programs,
    resource,
    write,
)

pytestmark = needs_programs
INSTALL = "helm install web app"


def answer(script, stored="", **files):
    write(chart("app", **files) | {"../cluster.yaml": f"{CLUSTER}\n{stored}"})
    return str(tried(("-f", "../cluster.yaml", "-n", "prod", "--no-fixes"), script))


@pytest.mark.parametrize(("size", "is_doubted"), [(900_000, True), (500_000, False)])
def test_a_release_must_fit_into_a_secret(size, is_doubted):
    content = random.Random(0).randbytes(size)

    assert ("may exceed the 1 MiB" in answer(INSTALL, **{"logo.bin": content})) is is_doubted


@pytest.mark.parametrize(("used", "is_doubted"), [("2", True), ("1", False)])
def test_a_quota_must_have_room_for_the_secret_of_a_release(used, is_doubted):
    hard = {"hard": {"secrets": "2"}}
    status = hard | {"used": {"secrets": used}}
    quota = resource("v1", "ResourceQuota", "all", "prod", spec=hard, status=status)

    assert ("may refuse Secret prod/sh.helm.release" in answer(INSTALL, quota)) is is_doubted


USER = """\
apiVersion: v1
kind: Pod
metadata: {name: user}
spec:
  containers: [{name: main, image: "app:1"}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
"""


@pytest.mark.parametrize(
    ("flag", "mode", "user", "is_doubted"),
    [
        ("--wait", "WaitForFirstConsumer", "", True),
        ("--atomic", "WaitForFirstConsumer", "", True),
        ("--wait", "WaitForFirstConsumer", USER, False),
        ("--wait", "Immediate", "", False),
        ("", "WaitForFirstConsumer", "", False),
    ],
)
def test_helm_waits_for_a_claim_that_no_pod_uses(flag, mode, user, is_doubted):
    metadata = {
        "name": "disk",
        "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
    }
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass"}
    storage_class |= {
        "metadata": metadata,
        "provisioner": "a.example.com",
        "volumeBindingMode": mode,
    }
    files = {"templates/claim.yaml": claim(), "templates/user.yaml": user}

    text = answer(f"{INSTALL} {flag}", f"---\n{as_yaml(storage_class)}", **files)

    assert ("needs a pod that uses it" in text) is is_doubted
