"""Each role that is bound in one namespace gets true answers, and can run the printed fix."""

import json
import subprocess

import pytest

from tests.judges.live.control_plane import ADMIN, write_kubeconfig
from tests.judges.live.mistakes import node, web
from tests.live.namespaces import Namespace, wait_until
from tests.questions import ask

ROLES = ("view", "edit", "admin", "printed", "nodes")
"""Each is also the name of its user. "printed" has the Role of `kschedx rbac -n`."""
SETUP = """
kubectl label namespace shop pod-security.kubernetes.io/enforce=baseline
kubectl -n shop create quota few --hard=pods=3
kubectl -n shop create rolebinding view --clusterrole=view --user=view
kubectl -n shop create rolebinding edit --clusterrole=edit --user=edit --user=nodes
kubectl -n shop create rolebinding admin --clusterrole=admin --user=admin
kubectl -n shop create rolebinding printed --role=kschedx --user=printed
kubectl create clusterrole nodes --verb=list --resource=nodes
kubectl create clusterrolebinding nodes --clusterrole=nodes --user=nodes
"""


def patch(**spec):
    body = json.dumps({"spec": {"template": {"spec": spec}}})
    return f"kubectl -n shop patch deploy/web -p '{body}'"


TYPO = patch(nodeSelector={"pool": "aps"})
CHANGES = {
    # the command: its verdict and doubts without nodes, and with them
    "kubectl -n shop set image deploy/web c=app:2": [("not-checked", ["room"])] * 2,
    "kubectl -n shop scale deploy/web --replicas=1": [("ok", [])] * 2,
    "kubectl -n shop scale deploy/web --replicas=4": [("stuck", [])] * 2,
    patch(hostPID=True): [("stuck", [])] * 2,
    TYPO: [("not-checked", ["placement", "room"]), ("stuck", [])],
}
WORKLOAD = web(2, "100m", nodeSelector={"pool": "apps"})


def run(script, kubeconfig, kubectl, stdin=""):
    environment = {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(kubeconfig.parent / "cache")}
    environment["PATH"] = f"{kubectl.rpartition('/')[0]}:/usr/bin:/bin"
    command = "bash", "-eo", "pipefail", "-c", script
    subprocess.run(command, env=environment, input=stdin, text=True, check=True, timeout=60)


@pytest.fixture(scope="module")
def shop(plane, kubectl):
    made = Namespace(plane.api, "shop")
    made.create(node("apps-1", labels={"pool": "apps"}))
    run("kubectl apply -f -", plane.kubeconfig, kubectl, ask("rbac", "-n", "shop").out)
    run(SETUP, plane.kubeconfig, kubectl)
    made.create(WORKLOAD)
    wait_until(lambda: made.is_ready(WORKLOAD), "the workload is not Ready")
    yield made
    made.clear()


def kubeconfig_of(role, plane, folder):
    user = {"token": ADMIN, "as": role}
    return write_kubeconfig(folder / "kubeconfig", plane.server, user)


@pytest.mark.usefixtures("shop")
@pytest.mark.parametrize("role", ROLES)
def test_a_role_gets_the_verdicts_that_its_rights_allow(role, plane, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig_of(role, plane, tmp_path)))

    for command, expected in CHANGES.items():
        answer = ask("try", "--no-fixes", "-o", "json", command)
        found = json.loads(answer.out)["assessment"]
        doubts = [doubt["code"] for doubt in found["doubts"] if found["verdict"] != "stuck"]
        assert (found["verdict"], doubts, answer.err) == (*expected[role == "nodes"], ""), command


@pytest.mark.parametrize("role", ["edit", "nodes"])
def test_the_user_can_run_the_fix_of_a_stuck_rollout(role, shop, plane, kubectl, tmp_path):
    kubeconfig = kubeconfig_of(role, plane, tmp_path)
    run(TYPO, kubeconfig, kubectl)
    pods = shop.path("Pod")
    wait_until(lambda: "Unschedulable" in str(plane.api.call("GET", pods)), "no pod waits")

    fix = ask("why", "deploy/web", "-n", "shop", "--fix", "1", "--kubeconfig", str(kubeconfig))
    run(fix.out, kubeconfig, kubectl)

    wait_until(lambda: shop.is_ready(WORKLOAD), fix.out)
    wait_until(lambda: "Unschedulable" not in str(plane.api.call("GET", pods)), "a pod still waits")
