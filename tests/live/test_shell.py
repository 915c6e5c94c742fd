"""`kschedx shell` on a real API server: its answers are current, also after a cut or a restart."""

import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
import yaml

from tests.cli.shell_session import Session, run_kschedx, shell_session
from tests.input.live.watched_cluster import wait_until
from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw, write_kubeconfig
from tests.judges.live.tunnel import Tunnel, tunnel_to
from tests.replay.simulate.clusters import deployment, node

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="finds processes in /proc")
RBAC: Final = "/apis/rbac.authorization.k8s.io/v1"
PODS: Final = "/api/v1/namespaces/default/pods"
DEPLOYMENTS: Final = "/apis/apps/v1/namespaces/default/deployments"
AUDIT_POLICY: Final = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["ResponseStarted", "ResponseComplete"],
    "rules": [{"level": "Metadata", "verbs": ["list"], "userGroups": ["system:serviceaccounts"]}],
}


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("shell")


@pytest.fixture(scope="module")
def own_plane(binaries: Path, folder: Path) -> Iterator[ControlPlane]:
    (folder / "policy.json").write_text(json.dumps(AUDIT_POLICY))
    options = (f"--audit-policy-file={folder}/policy.json", f"--audit-log-path={folder}/audit.log")
    with ControlPlane(binaries, folder, scheduler=False, server_options=options) as running:
        running.api.create("/api/v1/nodes", node("n1"))
        yield running


@pytest.fixture(scope="module")
def tunnel(own_plane: ControlPlane) -> Iterator[Tunnel]:
    with tunnel_to(own_plane.server) as running:
        yield running


@pytest.fixture(scope="module")
def session(own_plane: ControlPlane, tunnel: Tunnel, folder: Path) -> Iterator[Session]:
    user = {"token": apply_role(own_plane.api)}
    with shell_session(write_kubeconfig(folder / "reader", tunnel.address, user)) as running:
        yield running


def apply_role(api: Api, *options: str) -> str:
    """Create what `kschedx rbac` prints, and return a token of its service account."""
    for item in yaml.safe_load_all(run_kschedx(["rbac", *options], os.environ).out):
        metadata = item["metadata"]
        path = "/api/v1" if item["apiVersion"] == "v1" else RBAC
        path += f"/namespaces/{metadata['namespace']}" if "namespace" in metadata else ""
        path += f"/{item['kind'].lower()}s"
        api.create(path, item)
        if item["kind"] == "ServiceAccount":
            account = f"{path}/{metadata['name']}"
    return api.create(f"{account}/token", {"spec": {}})["status"]["token"]


def create_pod(api: Api, name: str) -> None:
    container = {"name": "main", "image": "web", "resources": {"requests": {"cpu": "9"}}}
    api.create(PODS, {"metadata": {"name": name}, "spec": {"containers": [container]}})


def saved(session: Session) -> str:
    result = session.run("snapshot", "-")
    assert result.code == 0, result.err
    return result.out.decode()


def lasting_objects(snapshot: str) -> list[Raw]:
    """Leave out the Lease of the API server, which renews it every ten seconds."""
    return [item for item in json.loads(snapshot)["items"] if item["kind"] != "Lease"]


def lists_so_far(folder: Path) -> list[str]:
    """Return the URL of each list request, without the tests of the right and those for Events."""
    urls = (
        json.loads(line)["requestURI"] for line in (folder / "audit.log").read_text().splitlines()
    )
    return [url for url in urls if "spec.nodeName" not in url and "/events" not in url]


def test_the_role_follows_every_list_and_changes_give_the_same_snapshot(own_plane, session, folder):
    api = own_plane.api
    assert session.greeting == "Following 1 node and 0 pods of context test.\n"
    before = lists_so_far(folder)
    assert before

    for name in ("z", "a-b", "gone", "a"):
        create_pod(api, name)
    api.create(DEPLOYMENTS, deployment("web", "1", "n1")[0] | {"metadata": {"name": "web"}})
    api.call("PATCH", "/api/v1/nodes/n1", {"spec": {"unschedulable": True}}, MERGE)
    api.call("DELETE", f"{PODS}/gone")
    inside = lasting_objects(saved(session))

    repeated = set(before).intersection(lists_so_far(folder)[len(before) :])
    assert [url for url in repeated if api.call("GET", url)[0] != 404] == []
    outside = lasting_objects(session.run_outside("snapshot", "-").out.decode())
    assert json.dumps(inside, indent=1) == json.dumps(outside, indent=1)
    pods = [item["metadata"]["name"] for item in inside if item["kind"] == "Pod"]
    assert pods == ["a", "a-b", "z"]


def test_the_role_of_one_namespace_follows_until_it_is_taken_away(own_plane, folder):
    api = own_plane.api
    user = {"token": apply_role(api, "-n", "default")}
    with shell_session(write_kubeconfig(folder / "team", own_plane.server, user)) as team:
        assert team.greeting.endswith(" in namespace default of context test.\n")
        before = len(lists_so_far(folder))
        create_pod(api, "of-the-team")

        assert team.run("why", "of-the-team", "--no-fixes").code == 0
        assert not [url for url in lists_so_far(folder)[before:] if url.startswith(PODS)]

        api.call("DELETE", f"{RBAC}/namespaces/default/rolebindings")
        reader = Api(own_plane.server, user["token"])
        wait_until(lambda: reader.call("GET", PODS)[0] == 403)
        reader.close()
        refused = team.run("why", "of-the-team")

        assert refused == team.run_outside("why", "of-the-team")
        assert refused.err.startswith(b"error[forbidden]")


def test_a_new_definition_is_known_at_once(own_plane, session):
    api = own_plane.api
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1beta1", "served": True, "storage": True}
    spec = {
        "group": "scheduling.volcano.sh",
        "scope": "Cluster",
        "names": {"plural": "queues", "kind": "Queue"},
        "versions": [version | {"schema": {"openAPIV3Schema": schema}}],
    }
    definition = {"metadata": {"name": "queues.scheduling.volcano.sh"}, "spec": spec}
    api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    queue = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue"}
    queue["metadata"] = {"name": "new-queue"}
    wait_until(lambda: api.call("POST", f"/apis/{queue['apiVersion']}/queues", queue)[0] == 201)

    assert "new-queue" in saved(session)


def test_no_answer_is_stale_after_a_cut(own_plane, tunnel, session):
    tunnel.silence()
    create_pod(own_plane.api, "during-the-cut")
    tunnel.cut()

    assert "during-the-cut" in saved(session)


def test_no_answer_is_stale_after_a_restart_of_the_api_server(own_plane, tunnel, session):
    tunnel.silence()
    create_pod(own_plane.api, "before-the-restart")
    own_plane.restart_api_server()
    create_pod(own_plane.api, "after-the-restart")

    answer = saved(session)

    assert "before-the-restart" in answer
    assert "after-the-restart" in answer
