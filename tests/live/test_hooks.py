"""Charts with hooks: `check` and `try` on a live cluster say what the real Helm then does."""

import json
import shutil

import pytest

from tests.changes.detection.recordings import tried
from tests.input.repository.hook_charts import RBAC, admission_jobs, hook, job, needed, pod, web
from tests.judges.helm.release import NAMESPACE, SERVER_OPTIONS, Cluster
from tests.judges.live.control_plane import ControlPlane
from tests.questions import ask

pytestmark = pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
ACCOUNT = "ServiceAccount"
PRE = "pre-install,pre-upgrade"
ROOM = {"cpu": "4", "memory": "8Gi", "pods": "20"}
NODE = {
    "metadata": {"name": "a"},
    "spec": {"taints": []},
    "status": {
        "capacity": ROOM,
        "allocatable": ROOM,
        "conditions": [{"type": "Ready", "status": "True"}],
    },
}
CHARTS = {
    "admission jobs": [*admission_jobs(), web()],
    "one name": [hook(job(ACCOUNT), PRE), hook(needed(ACCOUNT), PRE, "hook-succeeded"), web()],
    "a later name": [hook(job(ACCOUNT, "a"), PRE), hook(needed(ACCOUNT), PRE), web()],
    "an account only at the install": [
        hook(needed(ACCOUNT), "pre-install", "hook-succeeded"),
        hook(job(ACCOUNT), "pre-install"),
        web(),
    ],
    "a kept Job": [hook(job(), PRE, "hook-failed"), web()],
    "a kept Pod": [hook(pod(), PRE, "hook-failed"), web()],
    "a kept Role": [hook(needed("Role"), PRE, "hook-failed"), web()],
    "a kept ConfigMap": [hook(needed("ConfigMap"), PRE, "hook-failed"), web()],
}


@pytest.fixture(scope="module")
def running(binaries, tmp_path_factory):
    folder = tmp_path_factory.mktemp("hooks")
    with (
        ControlPlane(
            binaries, folder, controllers=True, service_accounts=True, server_options=SERVER_OPTIONS
        ) as plane,
        Cluster(plane, shutil.which("helm"), folder) as cluster,
    ):
        yield cluster
    cluster.kubelets.api.close()


@pytest.fixture
def cluster(running, monkeypatch):
    running.begin([NODE])
    of_core, of_rbac = "/api/v1", f"/apis/{RBAC}/v1"
    for group, resource in (
        (of_core, "serviceaccounts"),
        (of_core, "configmaps"),
        (of_rbac, "roles"),
    ):
        running.api.call("DELETE", f"{group}/namespaces/{NAMESPACE}/{resource}/x")
    monkeypatch.chdir(running.folder)
    monkeypatch.setenv("KUBECONFIG", str(running.plane.kubeconfig))
    monkeypatch.setenv("KUBECACHEDIR", str(running.folder / "cache"))
    return running


def verdict_of(command, *arguments):
    return json.loads(ask(command, "-o", "json", *arguments)[1])["assessment"]["verdict"]


@pytest.mark.parametrize("server_side", ["true", "false"])
@pytest.mark.parametrize("name", CHARTS)
def test_check_and_try_foresee_the_install_and_the_upgrade(cluster, name, server_side):
    cluster.write_chart(CHARTS[name])
    option = f"--server-side={server_side}"
    for verb in ("install", "upgrade"):
        by_check = verdict_of("check", "chart", "-n", NAMESPACE)
        by_try = verdict_of("try", "helm", verb, "shop", "./chart", "-n", NAMESPACE, option)
        outcome, error = cluster.deliver(verb, option)

        if outcome != "applied":
            assert by_try == outcome, error
            # Without a base, `check` cannot know whether a ConfigMap or a Role is left.
            assert by_check in ("stuck", "not-checked"), error
            return
        assert (by_check, by_try) == ("ok", "ok")
        assert cluster.incomplete() == []


def test_history_max_deletes_the_revisions_that_try_says(cluster):
    cluster.write_chart([needed("ConfigMap")])
    for verb in ("install", "upgrade"):
        assert cluster.deliver(verb)[0] == "applied"
    upgrade = f"helm upgrade shop ./chart -n {NAMESPACE} --history-max 2"
    scripts = (f"{upgrade}\nhelm rollback shop {number} -n {NAMESPACE}" for number in (1, 2))
    refused = [tried((), script)["assessment"]["verdict"] == "refused" for script in scripts]

    cluster.deliver("upgrade", "--history-max=2")
    records = cluster.api.call("GET", f"/api/v1/namespaces/{NAMESPACE}/secrets")[1]["items"]

    assert refused == [True, False]
    assert sorted(item["metadata"]["labels"]["version"] for item in records) == ["2", "3"]
