"""Small workloads, and changes of their templates."""

import copy
import random

from tests.judges.admission.mutations import (
    DISK,
    NODE_AFFINITY,
    POOL,
    PREFERRED,
    Edit,
    Injector,
    container,
    draw_resources,
    expression,
    require,
)
from tests.judges.admission.mutators import apply
from tests.judges.live.control_plane import Raw
from tests.judges.live.rollout_objects import HOST

RESTART = Edit(
    "set", ("metadata", "annotations", "kubectl.kubernetes.io/restartedAt"), "2026-01-01T00:00:00Z"
)
NEW_IMAGE = Edit("set", ("spec", "containers", 0, "image"), "app:2")


def workload(kind: str, name: str, main: Raw, replicas: int, injector: Injector | None) -> Raw:
    """With an injector, the template has its switch, unless that belongs on the namespace."""
    metadata = {"labels": {"app": name, "team": "shop"}}
    if injector and injector.place != "namespace":
        metadata[injector.place] = metadata.get(injector.place, {}) | injector.switch
    pod = {"containers": [main], "terminationGracePeriodSeconds": 1}
    selector = {"selector": {"matchLabels": {"app": name}}}
    spec = {
        "Deployment": {**selector, "replicas": replicas},
        "StatefulSet": {**selector, "replicas": replicas, "serviceName": name},
        "DaemonSet": selector,
        "Job": {"parallelism": replicas, "completions": 100},
    }[kind]
    if kind == "Job":
        pod["restartPolicy"] = "Never"
    return {
        "apiVersion": "batch/v1" if kind == "Job" else "apps/v1",
        "kind": kind,
        "metadata": {"name": name},
        "spec": {**spec, "template": {"metadata": metadata, "spec": pod}},
    }


def edited(item: Raw, *edits: Edit) -> Raw:
    """A copy of the workload with these edits of its template."""
    item = copy.deepcopy(item)
    for edit in edits:
        apply(edit, item["spec"]["template"])
    return item


def draw_workload(r: random.Random, kind: str, name: str, injector: Injector | None) -> Raw:
    """A workload whose author has also used the fields that mutators change."""
    main = container(r.choice(("app", name)), draw_resources(r), ports=[{"containerPort": 8080}])
    own = {"labelSelector": {"matchLabels": {"app": name}}, "topologyKey": HOST}
    if kind == "Deployment" and r.random() < 0.6:
        own["matchLabelKeys"] = ["pod-template-hash"]
    spread = {**own, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}
    apart = {"weight": 50, "podAffinityTerm": own}
    fast = {"weight": 5, "preference": {"matchExpressions": [expression(DISK, "ssd")]}}
    native = container("tunnel", draw_resources(r), restartPolicy="Always")
    extras = (
        Edit("append", ("spec", "containers"), container("exporter", draw_resources(r))),
        Edit("append", ("spec", "initContainers"), container("migrate", draw_resources(r))),
        Edit("append", ("spec", "initContainers"), native),
        Edit("set", ("spec", "nodeSelector", POOL), "general"),
        Edit("append", ("spec", "tolerations"), {"key": "spot", "operator": "Exists"}),
        Edit("set", ("spec", "priorityClassName"), "low"),
        Edit("append", ("spec", "topologySpreadConstraints"), spread),
        Edit("append", ("spec", "affinity", "podAntiAffinity", PREFERRED), apart),
        Edit("append", (*NODE_AFFINITY, PREFERRED), fast),
        Edit("set", ("metadata", "annotations", "prometheus.io/scrape"), "true"),
        require(DISK, "ssd", "nvme"),
    )
    item = workload(kind, name, main, r.choice((2, 3)), injector)
    at_once = Edit("set", ("spec", "terminationGracePeriodSeconds"), 0)  # for a quick recording
    return edited(item, at_once, *(edit for edit in extras if r.random() < 0.18))


def draw_change(r: random.Random, name: str) -> list[Edit]:
    requests = ("spec", "containers", 0, "resources", "requests")
    return {
        "none": [],
        "restart": [RESTART],
        "image": [NEW_IMAGE],
        "requests": [
            Edit("set", (*requests, "cpu"), f"{r.randrange(51, 95)}0m"),
            Edit("set", (*requests, "memory"), f"{r.randrange(17, 30) * 32}Mi"),
        ][: r.choice((1, 2))],
        "container": [
            Edit("append", ("spec", "containers"), container("cache", draw_resources(r)))
        ],
        "selector": [Edit("set", ("spec", "nodeSelector", DISK), "ssd")],
    }[name]
