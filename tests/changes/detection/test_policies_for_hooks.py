"""A hook is created anew in each deploy, but a policy has seen its earlier run."""

import pytest

from kschedx.input.live.access import ClusterAccess
from tests.changes.detection.manifests import job_spec, manifest, messages, running, saved
from tests.changes.detection.policy_cases import POD_REGISTRY, PODS, RUNNING, policy
from tests.changes.detection.recordings import report_of
from tests.cli.judging_server import JudgingServer
from tests.input.live.tls_server import write_kubeconfig
from tests.replay.simulate.clusters import node


def hook(image, namespace="prod"):
    metadata = {"namespace": namespace, "annotations": {"helm.sh/hook": "pre-install,pre-upgrade"}}
    return manifest(
        "batch/v1", "Job", "migrate", metadata=metadata, spec=job_spec({"image": image})
    )


@pytest.mark.parametrize(
    ("image", "is_denied"), [("registry.example/app:2", False), ("other.example/app:1", True)]
)
def test_a_hook_is_compared_with_that_of_the_base(image, is_denied, tmp_path):
    cluster = running(tmp_path, RUNNING, *policy(POD_REGISTRY, PODS))
    base = saved(tmp_path, RUNNING, hook("registry.example/app:1"), name="base.json")
    new = saved(tmp_path, RUNNING, hook(image))

    report = report_of("check", new, "--base", base, "--no-config", *cluster)

    assert ("policy rules denies that" in messages(report, "stuck")) is is_denied
    assert not messages(report, "may-be-refused")


def test_check_reports_a_hook_whose_pod_fails_its_dry_run(tmp_path, monkeypatch):
    denied = 403, "ValidatingAdmissionPolicy 'p' with binding 'p' denied request: no"
    server = JudgingServer([node("n1")], {"pods": denied})
    monkeypatch.setattr(ClusterAccess, "connect", lambda _: server)
    write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1"}, {})
    cluster = "--kubeconfig", str(tmp_path / "config"), "--context", "test", "--dry-run=server"

    report = report_of("check", saved(tmp_path, hook("app:1", "default")), "--no-config", *cluster)

    assert "denied request: no" in messages(report, "stuck")
