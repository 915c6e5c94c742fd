"""On a real control plane, harmless writes change no `Changed` row."""

import json
import subprocess
import time

import pytest

from tests.changes.detection.manifests import deployment, named
from tests.diagnosis.history.stories import changes_in
from tests.live.namespaces import Namespace, wait_until
from tests.questions import ask
from tests.replay.simulate.clusters import node

HARMLESS = (
    "annotate deploy/api team=payments",
    "label deploy/api node/reserved team=payments",
    "taint node reserved idle=1:PreferNoSchedule; taint node reserved idle-",
    "scale deploy/api --replicas=5; scale deploy/api --replicas=4",
)
APART_SECONDS = 12
"""Writes that are closer belong to one step."""


def run(commands):
    for command in commands.split("; "):
        subprocess.run(["kubectl", "-n", "prod", *command.split()], check=True)
        time.sleep(1)


def deploy(namespace, name):
    item = named(deployment({"resources": {"requests": {"cpu": "1"}}}, replicas=2), name)
    command = "kubectl", "apply", "-f", "-"
    subprocess.run(command, input=json.dumps(item), text=True, check=True)
    wait_until(lambda: namespace.is_ready(item), f"{name} is not Ready")


def changes():
    report = ask("why", "deploy/web", "-n", "prod", "--no-fixes", "-o", "json").out
    return changes_in(json.loads(report))


@pytest.mark.usefixtures("shell")
def test_harmless_writes_blame_neither_an_old_scale_up_nor_an_old_taint(plane):
    namespace, taint = Namespace(plane.api, "prod"), {"key": "gpu", "effect": "NoSchedule"}
    namespace.create(node("open", "6") | {"spec": {"taints": None}})
    namespace.create(node("reserved") | {"spec": {"taints": [taint]}})
    deploy(namespace, "api")
    run("scale deploy/api --replicas=4")
    time.sleep(APART_SECONDS)
    deploy(namespace, "web")
    time.sleep(3 * APART_SECONDS)
    pods = plane.api.call("GET", namespace.path("Pod"))[1]["items"]
    run(f"delete events --all; delete pod {pods[0]['metadata']['name']}")  # one of api is young
    time.sleep(APART_SECONDS)
    run("scale deploy/web --replicas=3")
    wait_until(namespace.shows_trouble, "no pod is Pending")
    before = changes()
    assert [each["message"] for each in before] == ["Deployment web grew from 2 to 3 replicas"]

    for commands in HARMLESS:
        run(commands)
        assert changes() == before, commands
