"""A cluster with many kinds of trouble, one in each namespace, made by the real controllers."""

from __future__ import annotations

import json
import time
from typing import Any, Final

from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw
from tests.judges.live.machines import Machines

SERVER_OPTIONS: Final = ("--enable-aggregator-routing=true",)
"""The API server then looks up a webhook's endpoints, and connects to nothing if there are none."""
GROUP: Final = "example.com"
ADMISSION: Final = "/apis/admissionregistration.k8s.io/v1"
REFUSED: Final = tuple(f"refused-{number:02}" for number in range(12))
"""The namespaces whose StatefulSet names a PriorityClass that does not exist."""
SECRET: Final = "hunter2"
CRASHED: Final = {
    "name": "main",
    "ready": False,
    "restartCount": 42,
    "state": {"waiting": {"reason": "CrashLoopBackOff"}},
    "lastState": {"terminated": {"exitCode": 1, "message": f"bad password: {SECRET}"}},
}


def template(name: str, cpu: str = "10m", **more: Any) -> Raw:
    container = {"name": "main", "image": "a", "resources": {"requests": {"cpu": cpu}}}
    return {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], **more}}


def workload(name: str, replicas: int = 1, owner: Raw | None = None, **more: Any) -> Raw:
    selector = {"matchLabels": {"app": name}}
    spec = {"replicas": replicas, "selector": selector, "template": template(name, **more)}
    return {"metadata": {"name": name, **owned_by(owner)}, "spec": spec}


def owned_by(owner: Raw | None) -> Raw:
    if owner is None:
        return {}
    named = {key: owner["metadata"][key] for key in ("name", "uid")}
    typed = {key: owner[key] for key in ("apiVersion", "kind")}
    return {"ownerReferences": [{**typed, **named, "controller": True}]}


def path(namespace: str, plural: str, group: str = "") -> str:
    root = f"/apis/{group}/v1" if group else "/api/v1"
    return f"{root}/namespaces/{namespace}/{plural}" if namespace else f"{root}/{plural}"


def wait_for(api: Api, where: str, text: str, count: int = 1) -> None:
    """Act as the kubelets until the answer to a request has this text `count` times."""
    machines, until = Machines(api), time.monotonic() + 60
    while json.dumps(api.call("GET", where)[1]).count(text) < count:
        assert time.monotonic() < until, f"{where} has no {text}"
        machines.act()
        time.sleep(0.1)


def define(api: Api, kind: str, plural: str, short: str, scope: str = "Namespaced") -> None:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": GROUP,
        "scope": scope,
        "names": {"kind": kind, "plural": plural, "shortNames": [short]},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    definitions = path("", "customresourcedefinitions", "apiextensions.k8s.io")
    api.create(definitions, {"metadata": {"name": f"{plural}.{GROUP}"}, "spec": spec})
    wait_for(api, path("", plural, GROUP), "items")


def custom(kind: str, name: str, fault: str = "", owner: Raw | None = None) -> Raw:
    ready = {"type": "Ready", "status": str(not fault), "reason": fault or "Done"}
    return {
        "apiVersion": f"{GROUP}/v1",
        "kind": kind,
        "metadata": {"name": name, **owned_by(owner)},
        "spec": {"password": SECRET},
        "status": {"conditions": [{**ready, "message": f"cannot log in, token={SECRET}"}]},
    }


def warn(api: Api, item: Raw, reason: str) -> None:
    metadata = item["metadata"]
    about = {key: metadata.get(key) for key in ("name", "namespace", "uid")}
    about |= {key: item[key] for key in ("apiVersion", "kind")}
    event = {"involvedObject": about, "type": "Warning", "reason": reason, "message": "it failed"}
    events = path(metadata.get("namespace", "default"), "events")
    api.create(events, {"metadata": {"name": f"{metadata['name']}.1"}, **event})


def only_in(namespace: str) -> Raw:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
    selector = {"matchLabels": {"kubernetes.io/metadata.name": namespace}}
    return {"rules": [{**rule, "resources": ["pods"]}], "namespaceSelector": selector}


def _webhook(api: Api, name: str, replicas: int) -> None:
    """Guard the namespace "behind-NAME" with a webhook that the Deployment hooks/NAME serves."""
    api.create(path("hooks", "deployments", "apps"), workload(name, replicas))
    spec = {"selector": {"app": name}, "ports": [{"port": 443}]}
    api.create(path("hooks", "services"), {"metadata": {"name": f"{name}-svc"}, "spec": spec})
    hook = {
        "name": f"{name}.{GROUP}",
        "clientConfig": {"service": {"namespace": "hooks", "name": f"{name}-svc"}},
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        **only_in(f"behind-{name}"),
    }
    configuration = {"metadata": {"name": name}, "webhooks": [hook]}
    api.create(f"{ADMISSION}/validatingwebhookconfigurations", configuration)


def _policy(api: Api) -> None:
    only, named = only_in("policy"), {"metadata": {"name": "needs-team"}}
    match = {"resourceRules": only["rules"], "namespaceSelector": only["namespaceSelector"]}
    spec = {"matchConstraints": match, "validations": [{"expression": "false"}]}
    api.create(f"{ADMISSION}/validatingadmissionpolicies", {**named, "spec": spec})
    bound = {"policyName": "needs-team", "validationActions": ["Deny"]}
    api.create(f"{ADMISSION}/validatingadmissionpolicybindings", {**named, "spec": bound})


def _custom_kinds(api: Api) -> None:
    define(api, "Ledger", "ledgers", "lg")
    define(api, "Cactus", "cacti", "cac")
    define(api, "Vault", "vaults", "vt", "Cluster")
    ledgers, deployments = path("books", "ledgers", GROUP), path("books", "deployments", "apps")
    main = api.create(ledgers, custom("Ledger", "main", "LicenseExpired"))
    api.create(deployments, workload("writer", 0, main))
    api.create(ledgers, custom("Ledger", "lonely", "BucketMissing"))
    warn(api, api.create(path("books", "cacti", GROUP), custom("Cactus", "dry")), "NoWater")
    vault = api.create(path("", "vaults", GROUP), custom("Vault", "central", "Sealed"))
    branch = api.create(ledgers, custom("Ledger", "branch", owner=vault))
    api.create(deployments, workload("teller", 1, branch, cpu="64"))
    warn(api, api.create(path("", "vaults", GROUP), custom("Vault", "spare")), "KeyLost")


def _cron_job(api: Api) -> None:
    job = {"spec": {"template": template("report", "64", restartPolicy="Never")}}
    spec = {"schedule": "0 0 29 2 *", "jobTemplate": job}
    cron = api.create(
        path("cron", "cronjobs", "batch"), {"metadata": {"name": "report"}, "spec": spec}
    )
    for number in range(3):
        metadata = {"name": f"report-{number}", **owned_by(cron)}
        api.create(path("cron", "jobs", "batch"), {"metadata": metadata, **job})


def _shop(api: Api) -> None:
    api.create(path("shop", "deployments", "apps"), workload("web", 2))
    budget = {"minAvailable": 2, "selector": {"matchLabels": {"app": "web"}}}
    budgets = path("shop", "poddisruptionbudgets", "policy")
    api.create(budgets, {"metadata": {"name": "front"}, "spec": budget})
    wanted = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"metadata": {"name": "data"}, "spec": {**wanted, "storageClassName": "gone"}}
    api.create(path("shop", "persistentvolumeclaims"), claim)
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    spec = template("db", volumes=volumes)["spec"]
    api.create(path("shop", "pods"), {"metadata": {"name": "db"}, "spec": spec})


def populate(plane: ControlPlane) -> None:
    """Create the troubles, wait until they show, and stop the controllers and the scheduler."""
    api, guarded = plane.api, ("behind-stopped", "behind-crashing", "policy")
    room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    ready = [{"type": "Ready", "status": "True"}]
    status = {"capacity": room, "allocatable": room, "conditions": ready}
    api.create("/api/v1/nodes", {"metadata": {"name": "worker"}, "status": status})
    api.call("PATCH", "/api/v1/nodes/worker", {"spec": {"taints": None}}, MERGE)
    for name in ("hooks", "books", "cron", "shop", "late", *guarded, *REFUSED):
        api.create("/api/v1/namespaces", {"metadata": {"name": name}})
    _webhook(api, "stopped", 0)
    _webhook(api, "crashing", 1)
    _policy(api)
    _custom_kinds(api)
    _cron_job(api)
    _shop(api)
    api.create(path("late", "deployments", "apps"), workload("scaled"))
    for name in REFUSED:
        api.create(path(name, "statefulsets", "apps"), workload("db", priorityClassName="gone"))
    for name in guarded:
        probe = (f"{path(name, 'pods')}?dryRun=All", template("a") | {"metadata": {"name": "a"}})
        while api.call("POST", *probe)[0] < 300:  # the server learns of new rules a little later
            time.sleep(0.1)
        api.create(path(name, "deployments", "apps"), workload("web"))
    wait_for(api, "/api/v1/pods", '"Running"', 4)
    wait_for(api, "/api/v1/pods", "Unschedulable", 5)
    wait_for(api, path("", "deployments", "apps"), "ReplicaFailure", len(guarded))
    wait_for(api, path("shop", "poddisruptionbudgets", "policy"), '"currentHealthy": 2')
    wait_for(api, path("shop", "events"), "ProvisioningFailed")
    for name in REFUSED:
        wait_for(api, path(name, "events"), "FailedCreate")
    plane.stop_controllers()

    # The controller warns of Jobs that it did not create itself, which would take minutes.
    api.call("DELETE", f"{path('cron', 'events')}?fieldSelector=reason=UnexpectedJob")
    (pod,) = api.call("GET", path("hooks", "pods"))[1]["items"]
    crashed = {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [CRASHED]}
    where = f"{path('hooks', 'pods')}/{pod['metadata']['name']}/status"
    assert api.call("PATCH", where, {"status": crashed}, MERGE)[0] == 200
    api.create(path("late", "deployments", "apps"), workload("new"))
    scaled = f"{path('late', 'deployments', 'apps')}/scaled"
    assert api.call("PATCH", scaled, {"spec": {"replicas": 3}}, MERGE)[0] == 200
    api.create(path("late", "pods"), template("untried") | {"metadata": {"name": "untried"}})
    wait_for(api, "/api/v1/pods?resourceVersion=0", "untried")
