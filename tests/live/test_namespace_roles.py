"""Each role that is bound in one namespace gets true answers, and can run the printed fix."""

import json
import re
import subprocess

import pytest
import yaml

from tests.judges.live.control_plane import ADMIN, write_kubeconfig
from tests.judges.live.mistakes import node, web
from tests.live.namespaces import Namespace, wait_until
from tests.questions import ask

ROLES = ("view", "edit", "admin", "several", "printed", "nameless", "nodes")
"""Each is also the name of its user. "several" may edit two namespaces, "printed" has the Role of
`kschedx rbac -n`, "nameless" may not get its Namespace, and "nodes" may also list the nodes."""
READERS = ("view", "printed")
SETUP = """
kubectl label namespace shop pod-security.kubernetes.io/enforce=baseline
kubectl -n shop create quota few --hard=pods=3
kubectl -n shop create rolebinding view --clusterrole=view --user=view
kubectl -n shop create rolebinding edit --clusterrole=edit --user=edit --user=nodes --user=several
kubectl -n default create rolebinding edit --clusterrole=edit --user=several
kubectl -n shop create rolebinding admin --clusterrole=admin --user=admin
kubectl -n shop create rolebinding printed --role=kschedx --user=printed
kubectl -n shop create rolebinding nameless --role=nameless --user=nameless
kubectl create clusterrole nodes --verb=list --resource=nodes
kubectl create clusterrolebinding nodes --clusterrole=nodes --user=nodes
"""


def patch(**spec):
    body = json.dumps({"spec": {"template": {"spec": spec}}})
    return f"kubectl -n shop patch deploy/web -p '{body}'"


def resources(amount):
    return f"kubectl -n shop set resources deploy/web --requests=cpu={amount}"


TYPO = patch(nodeSelector={"pool": "aps"})
HOST_PID = patch(hostPID=True)
OK, STUCK = ("ok", []), ("stuck", [])
ROOM, PLACEMENT = ("not-checked", ["room"]), ("not-checked", ["placement", "room"])
CHANGES = {
    # the command: its verdict and doubts without nodes, and with them
    "kubectl -n shop set image deploy/web c=app:2": (ROOM, ROOM),
    "kubectl -n shop set env deploy/web LOG_FORMAT=json": (ROOM, ROOM),
    "kubectl -n shop rollout restart deploy/web": (ROOM, ROOM),
    "kubectl -n shop label deploy/web team=shop": (OK, OK),
    "kubectl -n shop scale deploy/web --replicas=1": (OK, OK),
    "kubectl -n shop scale deploy/web --replicas=4": (STUCK, STUCK),
    "kubectl -n shop set serviceaccount deploy/web missing": (STUCK, STUCK),
    resources(9): (PLACEMENT, STUCK),
    HOST_PID: (STUCK, STUCK),
    TYPO: (PLACEMENT, STUCK),
}
CLAIM = {"name": "data", "persistentVolumeClaim": {"claimName": "uploads"}}
STUCK_ROLLOUTS = {
    # the change, and a word that the cluster and `why` both give as its cause
    "selector": (TYPO, "selector"),
    "size": (resources(9), "cpu"),
    "claim": (patch(volumes=[CLAIM]), "uploads"),
    "class": (patch(priorityClassName="hihg"), "hihg"),
    "security": (HOST_PID, "hostPID"),
}
WORKLOAD = web(2, "100m", nodeSelector={"pool": "apps"})


def run(script, kubeconfig, kubectl, stdin=""):
    environment = {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(kubeconfig.parent / "cache")}
    environment["PATH"] = f"{kubectl.rpartition('/')[0]}:/usr/bin:/bin"
    command = "bash", "-eo", "pipefail", "-c", script
    subprocess.run(command, env=environment, input=stdin, text=True, check=True, timeout=60)


def nameless_role():
    """Return the printed Role without its right to get the Namespace, and with all of `apps`."""
    printed = yaml.safe_load_all(ask("rbac", "-n", "shop").out)
    (role,) = (item for item in printed if item["kind"] == "Role")
    rules = [rule for rule in role["rules"] if rule["resources"] != ["namespaces"]]
    workloads = {"apiGroups": ["apps"], "resources": ["*"], "verbs": ["*"]}
    return {"metadata": {"name": "nameless"}, "rules": [*rules, workloads]}


@pytest.fixture(scope="module")
def shop(plane, kubectl):
    made = Namespace(plane.api, "shop")
    made.create(node("apps-1", labels={"pool": "apps"}))
    run("kubectl apply -f -", plane.kubeconfig, kubectl, ask("rbac", "-n", "shop").out)
    made.api.create("/apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles", nameless_role())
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

    for command, (without_nodes, with_nodes) in CHANGES.items():
        expected = with_nodes if role == "nodes" else without_nodes
        if (role, command) == ("nameless", HOST_PID):  # the Namespace has the level of Pod Security
            expected = "not-checked", ["not-read", "room"]
        answer = ask("try", "--no-fixes", "-o", "json", command)
        found = json.loads(answer.out)["assessment"]
        doubts = [doubt["code"] for doubt in found["doubts"] if found["verdict"] != "stuck"]
        assert (found["verdict"], doubts, answer.err) == (*expected, ""), command


def shows_cause(shop, word):
    """Return whether a condition of a pod or of a ReplicaSet has the word."""
    lists = (shop.api.call("GET", shop.path(kind))[1] for kind in ("Pod", "ReplicaSet"))
    current = (
        item for listed in lists for item in listed["items"] if item["spec"].get("replicas", 1)
    )
    return any(word in str(item["status"].get("conditions")) for item in current)


@pytest.mark.parametrize("role", ROLES)
@pytest.mark.parametrize(("change", "word"), STUCK_ROLLOUTS.values(), ids=STUCK_ROLLOUTS)
def test_the_user_can_run_the_fix_of_a_stuck_rollout_or_is_told_whom_to_ask(
    change, word, role, *, shop, plane, kubectl, tmp_path
):
    kubeconfig = kubeconfig_of(role, plane, tmp_path)
    run(change, plane.kubeconfig, kubectl)
    wait_until(lambda: shows_cause(shop, word), "the rollout is not stuck")

    question = "why", "deploy/web", "-n", "shop", "--kubeconfig", str(kubeconfig)
    screen = ask(*question).out
    cause, *fixes = re.split(r"\n  \d\. ", screen)
    own_fixes = [number for number, fix in enumerate(fixes, 1) if "\n     Ask " not in fix]
    if own_fixes:
        run(ask(*question, "--fix", str(own_fixes[0])).out, kubeconfig, kubectl)
    else:
        run("kubectl -n shop rollout undo deploy/web", plane.kubeconfig, kubectl)

    wait_until(lambda: shop.is_ready(WORKLOAD), screen)
    wait_until(lambda: not shows_cause(shop, word), "a pod still waits")
    assert word.lower() in cause.lower()
    assert fixes, screen
    assert bool(own_fixes) == (role not in READERS), screen
