"""A change is OK exactly if the real policy accepts it, with and without a dry run."""

import json
import re
import time

import pytest

from tests.changes.detection.manifests import both_reports, manifest, messages
from tests.changes.detection.policy_cases import CASES, RUNNING, VERSION, policy, rule
from tests.changes.detection.recordings import merged
from tests.judges.live.control_plane import ControlPlane

APPS = "/apis/apps/v1/namespaces/prod"
CORE = "/api/v1/namespaces/prod"
PATHS = (
    f"/apis/{VERSION}/validatingadmissionpolicies",
    f"/apis/{VERSION}/validatingadmissionpolicybindings",
)


@pytest.fixture(scope="module")
def server(binaries, tmp_path_factory):
    folder = tmp_path_factory.mktemp("policies")
    options = ["--allow-privileged=true"]
    with ControlPlane(binaries, folder, scheduler=False, server_options=options) as plane:
        room = {"cpu": "8", "memory": "16Gi", "pods": "110"}
        status = {"allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}
        plane.api.create("/api/v1/nodes", {"metadata": {"name": "n1"}, "status": status})
        plane.api.create("/api/v1/namespaces", {"metadata": {"name": "prod"}})
        plane.api.create(f"{CORE}/serviceaccounts", {"metadata": {"name": "default"}})
        stored = plane.api.create(f"{APPS}/deployments", RUNNING)
        # No controller runs. After some minutes, kschedx would report that in every answer.
        seen = stored | {"status": {"observedGeneration": stored["metadata"]["generation"]}}
        assert plane.api.call("PUT", f"{APPS}/deployments/new/status", seen)[0] == 200
        yield plane


def install(api, objects, marker):
    """Replace all policies. The server loads them together, so a last one shows when it has."""
    for path in PATHS:
        api.call("DELETE", path)
    last_policy, last_binding = policy("false", rule("configmaps", ""))
    last_binding = merged(last_binding, ["spec"], {"policyName": marker})
    last = [merged(each, ["metadata"], {"name": marker}) for each in (last_policy, last_binding)]
    for path, item in (*zip(PATHS, objects, strict=False), *zip(PATHS, last, strict=True)):
        api.create(path, item)
    for _ in range(100):
        _, reply = api.call("POST", f"{CORE}/configmaps?dryRun=All", manifest("v1", "ConfigMap"))
        if f"'{marker}'" in reply.get("message", ""):
            return
        time.sleep(0.1)
    pytest.fail("the server has not loaded the policies")


def is_refused(api, new):
    """Return whether a policy refuses the Deployment, or what the controllers make of it."""
    replies = [api.call("PUT", f"{APPS}/deployments/new?dryRun=All", new)]
    template = new["spec"]["template"]
    if template != RUNNING["spec"]["template"]:
        revision = manifest("apps/v1", "ReplicaSet", spec=new["spec"])
        replies.append(api.call("POST", f"{APPS}/replicasets?dryRun=All", revision))
        replies.append(
            api.call("POST", f"{CORE}/pods?dryRun=All", manifest("v1", "Pod", **template))
        )
    failures = [reply["message"] for status, reply in replies if status >= 300]
    assert all("ValidatingAdmissionPolicy 'rules'" in message for message in failures)
    return bool(failures)


@pytest.mark.parametrize("name", CASES)
def test_the_verdict_agrees_with_the_real_policy(name, server, tmp_path):
    case = CASES[name]
    install(server.api, case.policy, f"marker-{list(CASES).index(name)}")
    cluster = "--kubeconfig", str(server.kubeconfig)

    assert is_refused(server.api, case.new) is case.is_refused
    for report in both_reports(tmp_path, case.new, cluster=cluster):
        is_named = re.search("policy rules|Policy 'rules'", json.dumps(report["assessment"]))
        assert bool(is_named) is case.is_refused
        assert (report["assessment"]["verdict"] == "ok") is not case.is_refused
    for report in both_reports(tmp_path, case.new, cluster=(*cluster, "--dry-run=server")):
        is_found = report["assessment"]["verdict"] in ("refused", "stuck")
        assert (is_found or bool(messages(report, "may-be-refused"))) is case.is_refused
        assert not (is_found and messages(report, "may-be-refused"))
