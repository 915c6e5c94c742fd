"""Workloads whose pods a real API server refuses, each in a namespace of its own.

    python -m tests.judges.live.refusals BINARIES tests/fixtures/admission/refusals.json.gz

That records the cluster once all controllers have reported their refusals.
"""

from __future__ import annotations

import argparse
import gzip
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, Final, NamedTuple

from kschedx.model.snapshot.kinds import parse_kind
from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw
from tests.judges.live.troubles import path, template, wait_for

ENFORCE: Final = "pod-security.kubernetes.io/enforce"
NOTHING: Final[Raw] = {}
GROUPS: Final = {
    **dict.fromkeys(("deployments", "statefulsets", "daemonsets"), "apps"),
    **dict.fromkeys(("jobs", "cronjobs"), "batch"),
}
RESTART: Final = {"metadata": {"annotations": {"restarted": "now"}}}


class Refusal(NamedTuple):
    fixes: tuple[str, ...]
    """The codes of the edits of each fix that `why` offers, joined by "+"."""
    plural: str = "deployments"
    pod: Raw = NOTHING
    container: Raw = NOTHING
    spec: Raw = NOTHING
    quota: Raw = NOTHING
    limits: Raw = NOTHING
    level: str = ""
    then: Raw = NOTHING
    """A merge patch of the template, applied once the pods run."""


def _asks(**resources: Raw) -> Raw:
    return {"resources": resources}


_CLAIM: Final = {
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}},
}
_TYPO: Final = {"priorityClassName": "high-prority"}
_BINDS: Final = {"securityContext": {"capabilities": {"add": ["NET_BIND_SERVICE"]}}}
_CONTEXT, _AMOUNTS = "complete-security-context", "set-resources"
REFUSALS: Final = {
    "class-typo": Refusal(("correct-value", "remove-priority-class"), pod=_TYPO),
    "class-typo-job": Refusal(("correct-value", "remove-priority-class"), "jobs", _TYPO),
    "class-typo-cron": Refusal(
        ("correct-value+start-job", "remove-priority-class+start-job"), "cronjobs", _TYPO
    ),
    "class-deleted": Refusal(
        ("create-priority-class", "remove-priority-class"),
        pod={"priorityClassName": "temp"},
        then=RESTART,
    ),
    "runtime-typo": Refusal(("correct-value",), "daemonsets", {"runtimeClassName": "gvsior"}),
    "account": Refusal(("create-service-account",), pod={"serviceAccountName": "shop"}),
    "account-typo": Refusal(
        ("correct-value", "create-service-account", "undo-rollout"),
        pod={"serviceAccountName": "reporter"},
        then={"spec": {"serviceAccountName": "reportr"}},
    ),
    "restricted": Refusal((_CONTEXT,), level="restricted"),
    "restricted-set": Refusal((_CONTEXT,), "statefulsets", container=_BINDS, level="restricted"),
    "restricted-job": Refusal((_CONTEXT,), "jobs", level="restricted"),
    "restricted-cron": Refusal((f"{_CONTEXT}+start-job",), "cronjobs", level="restricted"),
    "restricted-change": Refusal(
        (_CONTEXT, "undo-rollout"),
        pod={
            "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
        },
        container={
            "securityContext": {
                "allowPrivilegeEscalation": False,
                "capabilities": {"drop": ["ALL"]},
            }
        },
        level="restricted",
        then={"spec": {"securityContext": {"runAsNonRoot": None}}},
    ),
    "host-pid": Refusal(
        ("manual-step", "lower-security-level"), pod={"hostPID": True}, level="baseline"
    ),
    "default-limit": Refusal(
        (_AMOUNTS, "lower-request"),
        container=_asks(requests={"cpu": "300m"}),
        limits={"default": {"cpu": "200m"}},
    ),
    "minimum": Refusal((_AMOUNTS,), limits={"min": {"cpu": "50m"}}),
    "needs-limits": Refusal(
        (f"{_AMOUNTS}+{_AMOUNTS}",), quota={"limits.cpu": "2", "limits.memory": "2Gi"}
    ),
    "surge": Refusal(("raise-quota", "set-strategy"), quota={"requests.cpu": "20m"}, then=RESTART),
    "two-limits": Refusal(("raise-quota+raise-quota",), quota={"requests.cpu": "15m", "pods": "1"}),
    "all-at-once": Refusal(
        (f"correct-value+{_CONTEXT}+{_AMOUNTS}", f"remove-priority-class+{_CONTEXT}+{_AMOUNTS}"),
        pod=_TYPO,
        quota={"limits.cpu": "2"},
        level="restricted",
    ),
    "storage": Refusal(
        ("raise-quota", "shrink-claim-template"),
        "statefulsets",
        spec={"volumeClaimTemplates": [_CLAIM]},
        quota={"requests.storage": "5Gi"},
    ),
    "suspended": Refusal(("resume",), "jobs", spec={"suspend": True}),
    "paused": Refusal(("resume",), spec={"paused": True}),
}


def manifest(case: Refusal) -> Raw:
    """Return the workload as it is first created."""
    pod = template("web", **case.pod)
    pod["spec"]["containers"][0] |= case.container
    if GROUPS[case.plural] == "apps":
        spec = {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": pod}
    else:
        pod["spec"]["restartPolicy"] = "Never"
        spec = {"parallelism": 2, "template": pod}
    if case.plural == "cronjobs":
        spec = {
            "schedule": "* * * * *",
            "concurrencyPolicy": "Forbid",
            "jobTemplate": {"spec": spec},
        }
    kind = {"apiVersion": f"{GROUPS[case.plural]}/v1", "kind": parse_kind(case.plural).kind}
    return {**kind, "metadata": {"name": "web"}, "spec": spec | case.spec}


def _cluster(api: Api) -> None:
    room = {"cpu": "16", "memory": "32Gi", "pods": "110"}
    status = {
        "capacity": room,
        "allocatable": room,
        "conditions": [{"type": "Ready", "status": "True"}],
    }
    for name in ("n1", "n2"):
        api.create("/api/v1/nodes", {"metadata": {"name": name}, "status": status})
        api.call("PATCH", f"/api/v1/nodes/{name}", {"spec": {"taints": None}}, MERGE)
        disk = {**_CLAIM["spec"], "capacity": {"storage": "10Gi"}, "hostPath": {"path": "/data"}}  # type: ignore[dict-item]
        api.create("/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": disk})
    for name in ("high-priority", "temp"):
        api.create(
            path("", "priorityclasses", "scheduling.k8s.io"),
            {"metadata": {"name": name}, "value": 9},
        )
    api.create(
        path("", "runtimeclasses", "node.k8s.io"),
        {"metadata": {"name": "gvisor"}, "handler": "runsc"},
    )


def _namespace(api: Api, name: str, case: Refusal) -> None:
    def create(plural: str, item: str, **fields: Any) -> None:
        api.create(path(name, plural), {"metadata": {"name": item}, **fields})

    labels = {ENFORCE: case.level} if case.level else {}
    api.create("/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
    create("serviceaccounts", "reporter")
    if case.limits:
        create("limitranges", "caps", spec={"limits": [{"type": "Container", **case.limits}]})
    if case.quota:
        create("resourcequotas", "compute", spec={"hard": case.quota})
        wait_for(api, path(name, "resourcequotas"), '"used"')
    wait_for(api, f"{path(name, 'serviceaccounts')}/default", "uid")


def populate(api: Api) -> None:
    """Create the workloads, and wait until their controllers report the refusals."""
    _cluster(api)
    for name, case in REFUSALS.items():
        _namespace(api, name, case)
        api.create(path(name, case.plural, GROUPS[case.plural]), manifest(case))
    changed = {name: case for name, case in REFUSALS.items() if case.then}
    for name in changed:
        wait_for(api, path(name, "deployments", "apps"), '"availableReplicas": 2')
    api.call("DELETE", f"{path('', 'priorityclasses', 'scheduling.k8s.io')}/temp")
    time.sleep(1)  # admission learns of it a little later
    for name, case in changed.items():
        api.call(
            "PATCH",
            f"{path(name, 'deployments', 'apps')}/web",
            {"spec": {"template": case.then}},
            MERGE,
        )
    for name, case in REFUSALS.items():
        if case.plural == "cronjobs":
            time.sleep(
                0
                if api.call("GET", path(name, "jobs", "batch"))[1]["items"]
                else 60 - time.time() % 60
            )
        if case.fixes != ("resume",):
            wait_for(api, path(name, "events"), "FailedCreate")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=Path)
    parser.add_argument("record", type=Path)
    given = parser.parse_args()
    kinds = "nodes,ns,pv,pvc,pc,runtimeclass,deploy,rs,sts,ds,controllerrevisions,jobs,cj,pods"
    with (
        tempfile.TemporaryDirectory() as folder,
        ControlPlane(
            given.binaries, Path(folder), controllers=True, service_accounts=True
        ) as plane,
    ):
        populate(plane.api)
        kubectl = given.binaries / "kubectl", "--kubeconfig", plane.kubeconfig
        dump = subprocess.check_output(
            [*kubectl, "get", f"{kinds},quota,limits,events", "-A", "-o", "json"]
        )
    given.record.write_bytes(gzip.compress(dump, mtime=0))


if __name__ == "__main__":
    main()
