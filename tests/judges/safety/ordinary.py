"""Deploys apps as in an ordinary week, and counts how often a gate lets them pass.

Each app is installed, applied again, and given new images and then a variable. Before each step,
`try --fail-on risk` is asked with all rights. It is also asked with `--accept room`, by a user who
has the role `edit` in the app's namespace. A step counts if the app then becomes Ready.
"""

import json
import tempfile
from collections import Counter
from pathlib import Path

import yaml

from tests.judges.live.control_plane import ADMIN, write_kubeconfig
from tests.judges.safety.cluster import Cluster
from tests.judges.safety.plane import Plane, key, until
from tests.judges.safety.record import bash, updated, workloads
from tests.questions import ask

ROLLED = ("Deployment", "StatefulSet", "DaemonSet")
USER = "developer"
MAX_ROLLOUT_SECONDS = 90


def steps(objects):
    """Yield the name of each step, after changing the objects for it."""
    templates = (item["spec"]["template"] for item in objects if item["kind"] in ROLLED)
    containers = [container for pod in templates for container in pod["spec"]["containers"]]
    yield "install"
    yield "again"
    for container in containers:
        registry, slash, name = container["image"].partition("@")[0].rpartition("/")
        container["image"] = f"{registry}{slash}{name.partition(':')[0]}:next"
    yield "images"
    variables = containers[0].get("env") or []
    containers[0]["env"] = [*variables, {"name": "LOG_FORMAT", "value": "json"}]
    yield "variable"


def alarm_of(command, kubeconfig, *options):
    """Return why the gate stops the command; None if it passes."""
    gate = "--fail-on", "risk", *options, "--no-fixes", "-o", "json"
    answer = ask("try", "--kubeconfig", str(kubeconfig), *gate, command)
    if answer.code == 0:
        return None
    if not answer.out:
        return answer.err.strip()
    assessment = json.loads(answer.out)["assessment"]
    return " ".join(found["message"] for found in (*assessment["risks"], *assessment["doubts"]))


def is_ready(plane, namespace):
    return plane.caught_up() and all(
        item["status"].get("observedGeneration") == item["metadata"]["generation"]
        and updated(kind, item)
        for kind, item in workloads(plane).values()
        if kind in ROLLED and key(item)[0] == namespace
    )


def deploy(plane, app, counts):
    """Take the app in a folder through its steps, in the namespace that has the folder's name."""
    namespace = app.name
    file = plane.folder / "app.yaml"
    command = f"kubectl apply -n {namespace} -f {file}"
    texts = (path.read_text() for path in sorted(app.glob("*.y*ml")))
    objects = [item for text in texts for item in yaml.safe_load_all(text) if item]
    user = write_kubeconfig(plane.folder / USER, plane.server, {"token": ADMIN, "as": USER})
    setup = (
        f"kubectl create namespace {namespace} && "
        f"kubectl -n {namespace} create rolebinding {USER} --clusterrole=edit --user={USER}"
    )
    bash(plane, setup)[0].check_returncode()
    for step in steps(objects):
        file.write_text(yaml.safe_dump_all(objects))
        alarms = {"all rights": alarm_of(command, plane.kubeconfig)}
        alarms["one namespace"] = alarm_of(command, user, "--accept", "room")
        if bash(plane, command)[0].returncode:
            print(f"left out: {namespace} {step} is refused")
            break
        try:
            until(lambda: is_ready(plane, namespace), "pods", MAX_ROLLOUT_SECONDS)
        except TimeoutError:
            print(f"left out: {namespace} {step} does not become Ready")
            break
        counts["steps"] += 1
        counts["all rights"] += alarms["all rights"] is None
        counts["both"] += all(alarm is None for alarm in alarms.values())
        for rights, alarm in alarms.items():
            if alarm is not None:
                print(f"alarm: {namespace} {step}, with {rights}: {alarm}", flush=True)
    bash(plane, f"kubectl delete namespace {namespace}")


def judge_ordinary(binaries, *apps):
    """Return 1 unless nine in ten steps that pass with all rights also pass with one namespace."""
    counts = Counter()
    with tempfile.TemporaryDirectory() as folder, Plane(binaries, Path(folder)) as plane:
        Cluster("1").build(plane)
        plane.restore(plane.save())  # starts the scheduler
        for app in apps:
            deploy(plane, app, counts)
    print(
        f"{counts['steps']} harmless steps: {counts['all rights']} pass with all rights, "
        f"and {counts['both']} of those with one namespace"
    )
    return int(not counts["all rights"] or counts["both"] < 0.9 * counts["all rights"])
