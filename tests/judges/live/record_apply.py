"""Record what the real `kubectl apply` does:

python -m tests.judges.live.record_apply BINARIES KUBECTL SEED COUNT OUT

Each case is a workload that was applied, then changed by others, and then applied again with
another manifest. OUT, a .jsonl.gz, gets one line for each: the stored object before, the manifest,
and the stored object after.
"""

from __future__ import annotations

import gzip
import json
import random
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from tests.judges.live.control_plane import ControlPlane, Raw

PATHS: Final = {
    "Deployment": "/apis/apps/v1/namespaces/default/deployments",
    "StatefulSet": "/apis/apps/v1/namespaces/default/statefulsets",
    "DaemonSet": "/apis/apps/v1/namespaces/default/daemonsets",
}
Draw = Callable[[random.Random], Any]


def one_of(*values: Any) -> Draw:
    return lambda r: json.loads(json.dumps(r.choice(values)))


def some(field: str, items: dict[str, dict[str, Draw]]) -> Draw:
    """A list with some of these items, in any order; each has some of its fields."""

    def draw(r: random.Random) -> list[Raw]:
        names = r.sample(list(items), r.randint(0, len(items)))
        return [{field: _key(name), **fields(r, items[name])} for name in names]

    return draw


def _key(name: str) -> Any:
    """What comes before the slash; items with the same key are told apart by what follows."""
    key = name.partition("/")[0]
    return int(key) if key.isdigit() else key


def fields(r: random.Random, draws: dict[str, Draw], chance: float = 0.5) -> Raw:
    return {name: draw(r) for name, draw in draws.items() if name[0] == "!" or r.random() < chance}


QUANTITIES: Final = one_of(
    {"cpu": "1"},
    {"cpu": "1000m"},
    {"cpu": 1, "memory": "1Gi"},
    {"cpu": "0.5", "memory": "1024Mi"},
    {"cpu": "500m", "memory": 1073741824},
    {"memory": "1Gi"},
)
PROBE: Final = one_of(
    {"httpGet": {"port": 80}},
    {"httpGet": {"port": 80, "path": "/", "scheme": "HTTP"}, "periodSeconds": 10},
    {"httpGet": {"port": "web"}, "initialDelaySeconds": 0},
    {"exec": {"command": ["true"]}, "timeoutSeconds": 5},
    {"tcpSocket": {"port": 80}, "failureThreshold": 3},
    {"grpc": {"port": 80}},
)
ENV: Final = {
    "A": {"value": one_of("1", "2", "")},
    "B": {"value": one_of("1")},
    "C": {
        "valueFrom": one_of(
            {"fieldRef": {"fieldPath": "status.podIP"}},
            {"fieldRef": {"fieldPath": "status.podIP", "apiVersion": "v1"}},
            {"resourceFieldRef": {"resource": "limits.cpu"}},
            {"configMapKeyRef": {"name": "m", "key": "k"}},
            {"secretKeyRef": {"name": "s", "key": "k", "optional": False}},
        )
    },
    "D": {},
}
CONTAINER: Final[dict[str, Draw]] = {
    "resources": lambda r: fields(r, {"requests": QUANTITIES, "limits": one_of({"cpu": 4})}),
    "env": some("name", ENV),
    "ports": some(
        "containerPort",
        {
            "80": {"name": one_of("web"), "protocol": one_of("TCP")},
            "53/udp": {"!protocol": one_of("UDP")},
            "53/tcp": {"!protocol": one_of("TCP"), "name": one_of("dns")},
            "443": {"hostPort": one_of(0, 443)},
        },
    ),
    "args": one_of([], ["a"], ["a", "b"]),
    "command": one_of(["run"], ["run", "x"]),
    "imagePullPolicy": one_of("Always", "IfNotPresent"),
    "livenessProbe": PROBE,
    "readinessProbe": PROBE,
    "securityContext": one_of(
        {}, {"runAsNonRoot": False}, {"runAsUser": 0}, {"capabilities": {"drop": ["ALL"]}}
    ),
    "terminationMessagePath": one_of("/dev/termination-log", "/x"),
    "tty": one_of(False, True),
    "lifecycle": one_of({"preStop": {"exec": {"command": ["sleep", "5"]}}}),
    "envFrom": one_of([{"configMapRef": {"name": "m"}}], [{"secretRef": {"name": "s"}}]),
}
CONTAINERS: Final = {
    name: {"image": one_of("app:1", "app:2", "app", "app:latest"), **CONTAINER}
    for name in ("app", "proxy", "log")
}
AFFINITY: Final = one_of(
    {},
    {
        "podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [
                {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "x"}}}
            ]
        }
    },
    {
        "nodeAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {
                "nodeSelectorTerms": [{"matchExpressions": [{"key": "disk", "operator": "Exists"}]}]
            }
        }
    },
)
TOKEN: Final = {"serviceAccountToken": {"path": "token"}}
POD_IP: Final = {"path": "ip", "fieldRef": {"fieldPath": "metadata.name"}}
SOURCES: Final[dict[str, Draw]] = {
    "emptyDir": one_of({}, {"sizeLimit": "1Gi"}, {"sizeLimit": "1024Mi"}),
    "configMap": one_of({"name": "m"}, {"name": "m", "defaultMode": 420}),
    "secret": one_of({"secretName": "s"}, {"secretName": "s", "optional": False}),
    "projected": one_of({"sources": [TOKEN]}, {"sources": [TOKEN, TOKEN]}),
    "downwardAPI": one_of({"items": [POD_IP]}),
    "hostPath": one_of({"path": "/x"}, {"path": "/x", "type": ""}),
    "persistentVolumeClaim": one_of({"claimName": "c"}),
}


def volumes(r: random.Random) -> list[Raw]:
    """Each with at most one source."""
    names = r.sample(("data", "conf", "tmp"), r.randint(0, 3))
    sources = {name: r.choice([*SOURCES, ""]) for name in names}
    return [{"name": n, **({s: SOURCES[s](r)} if s else {})} for n, s in sources.items()]


POD: Final[dict[str, Draw]] = {
    "volumes": volumes,
    "nodeSelector": one_of({}, {"disk": "ssd"}, {"disk": "hdd"}, {"zone": "a"}),
    "tolerations": one_of(
        [{"operator": "Exists"}],
        [{"key": "a", "operator": "Exists"}, {"key": "b", "value": "1"}],
        [{"key": "b", "value": "1"}],
    ),
    "affinity": AFFINITY,
    "terminationGracePeriodSeconds": one_of(0, 1, 30),
    "dnsPolicy": one_of("ClusterFirst", "Default"),
    "schedulerName": one_of("default-scheduler", "other"),
    "hostNetwork": one_of(False, True),
    "securityContext": one_of({}, {"runAsUser": 1000}, {"fsGroup": 0}),
    "serviceAccountName": one_of("one", "two"),
    "imagePullSecrets": one_of([{"name": "a"}], [{"name": "b"}, {"name": "a"}]),
    "priorityClassName": one_of("system-node-critical", "other"),
    "hostAliases": one_of([{"ip": "1.1.1.1", "hostnames": ["a"]}]),
    "topologySpreadConstraints": some(
        "topologyKey",
        {
            key: {
                "!maxSkew": one_of(1, 2),
                "!whenUnsatisfiable": one_of("DoNotSchedule", "ScheduleAnyway"),
            }
            for key in ("zone", "host", "host/again")
        },
    ),
    "initContainers": some(
        "name", {n: {"!image": one_of("init:1", "init:2"), "env": some("name", ENV)} for n in "ij"}
    ),
    "enableServiceLinks": one_of(False, True),
    "shareProcessNamespace": one_of(False),
}
NOTES: Final = one_of({}, {"checksum": "1"}, {"checksum": "2"}, {"other": "1", "checksum": "1"})
STRATEGY: Final = {
    "Deployment": one_of(
        {"type": "Recreate"},
        {"type": "Recreate", "rollingUpdate": None},
        {"type": "RollingUpdate", "rollingUpdate": None},
        {"type": "RollingUpdate"},
        {"rollingUpdate": {"maxSurge": 1}},
        {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
    ),
    "StatefulSet": one_of(
        {"type": "OnDelete"}, {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}
    ),
    "DaemonSet": one_of(
        {"type": "OnDelete"},
        {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 2}},
    ),
}


class Manifest:
    """A manifest whose parts can be drawn anew one by one."""

    def __init__(self, r: random.Random, kind: str, name: str) -> None:
        self.kind, self.name = kind, name
        self.spec: dict[str, Draw] = {"minReadySeconds": one_of(0, 5)}
        self.spec["strategy" if kind == "Deployment" else "updateStrategy"] = STRATEGY[kind]
        if kind != "DaemonSet":
            self.spec["replicas"] = one_of(1, 2, 3)
        self.drawn = {
            "spec": fields(r, self.spec, 0.6),
            "pod": fields(r, POD, 0.25),
            "notes": {"annotations": NOTES(r)} if r.random() < 0.5 else {},
        }
        names = r.sample(list(CONTAINERS), r.randint(1, 2))
        self.containers = {each: self._container(r, each) for each in names}

    def _container(self, r: random.Random, name: str) -> Raw:
        return {**fields(r, CONTAINERS[name], 0.35), "image": CONTAINERS[name]["image"](r)}

    def change(self, r: random.Random) -> None:
        """Add, remove or change a few things, or nothing."""
        for _ in range(r.choice((0, 0, 1, 1, 1, 2, 3))):
            where = r.choice(("spec", "pod", "pod", "notes", "app", "app", "app", "containers"))
            if where == "notes":
                self.drawn["notes"] = {"annotations": NOTES(r)} if r.random() < 0.5 else {}
            elif where == "app":
                name = r.choice(list(self.containers))
                self._redraw(r, self.containers[name], CONTAINERS[name])
                self.containers[name].setdefault("image", "app:1")
            elif where == "containers":
                name = r.choice(list(CONTAINERS))
                if self.containers.pop(name, None) is None or not self.containers:
                    self.containers[name] = self._container(r, name)
            else:
                self._redraw(r, self.drawn[where], self.spec if where == "spec" else POD)

    def _redraw(self, r: random.Random, drawn: Raw, draws: dict[str, Draw]) -> None:
        name = r.choice([*draws, *drawn])
        if name in drawn and name != "image" and r.random() < 0.3:
            drawn[name] = None  # as a chart renders an empty value
        elif name in drawn and r.random() < 0.5:
            del drawn[name]
        else:
            drawn[name] = draws[name](r)

    def object(self) -> Raw:
        labels = {"app": "x"}
        containers = [{"name": name, **each} for name, each in self.containers.items()]
        template = {
            "metadata": {"labels": labels, **self.drawn["notes"]},
            "spec": {"containers": containers, **self.drawn["pod"]},
        }
        spec = {"selector": {"matchLabels": labels}, "template": template, **self.drawn["spec"]}
        if self.kind == "StatefulSet":
            spec["serviceName"] = "x"
        value = {
            "apiVersion": "apps/v1",
            "kind": self.kind,
            "metadata": {"name": self.name, "namespace": "default"},
            "spec": spec,
        }
        return dict(json.loads(json.dumps(value).replace('"!', '"')))


EDITS: Final[dict[str, Draw]] = {
    "restart": one_of({"template": {"metadata": {"annotations": {"restartedAt": "now"}}}}),
    "scale": one_of({"replicas": 5}),
    "sidecar": one_of(
        {"template": {"spec": {"containers": [{"name": "mesh", "image": "mesh:1"}]}}}
    ),
    "env": one_of(
        {"template": {"spec": {"containers": [{"name": "app", "env": [{"name": "X"}]}]}}},
    ),
    "node": one_of({"template": {"spec": {"nodeSelector": {"own": "1"}}}}),
    "size": one_of(
        {
            "template": {
                "spec": {
                    "containers": [{"name": "app", "resources": {"requests": {"memory": "9Mi"}}}]
                }
            }
        }
    ),
    "grace": one_of({"template": {"spec": {"terminationGracePeriodSeconds": 7}}}),
}


def record(plane: ControlPlane, kubectl: str, seed: str, count: int) -> list[Raw]:
    """The cases that the server accepts."""
    r = random.Random(seed)
    how = {f"{seed}-{n}": r.choice(("apply", "apply", "create", "server")) for n in range(count)}
    manifests = {name: Manifest(r, r.choice(list(PATHS)), name) for name in how}
    run(kubectl, plane, how, manifests, first=True)
    for manifest in manifests.values():
        for name in r.sample(list(EDITS), r.choice((0, 0, 1, 2))):
            if name != "scale" or manifest.kind != "DaemonSet":
                patch = {"spec": EDITS[name](r)}
                path = f"{PATHS[manifest.kind]}/{manifest.name}"
                strategic = "application/strategic-merge-patch+json"
                plane.api.call("PATCH", path, patch, strategic)
    before = stored(plane)
    for manifest in manifests.values():
        manifest.change(r)
    failed = run(kubectl, plane, how, manifests, first=False)
    after = stored(plane)
    return [
        {"how": how[name], "live": before[name], "new": m.object(), "after": after[name]}
        for name, m in manifests.items()
        if name in before and f'"{name}"' not in failed
    ]


def run(
    kubectl: str,
    plane: ControlPlane,
    how: dict[str, str],
    manifests: dict[str, Manifest],
    *,
    first: bool,
) -> str:
    """Apply all of them; what kubectl says about those that failed."""
    failed = ""
    for way in ("apply", "create", "server"):
        items = [m.object() for name, m in manifests.items() if how[name] == way]
        options = ["--server-side", "--force-conflicts"] if way == "server" else []
        verb = "create" if way == "create" and first else "apply"
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump({"apiVersion": "v1", "kind": "List", "items": items}, file)
            file.flush()
            config = f"--kubeconfig={plane.kubeconfig}"
            said = subprocess.run(
                [kubectl, config, verb, "-f", file.name, "--validate=false", *options],
                capture_output=True,
                text=True,
                check=False,
            )
        failed += said.stderr
    return failed


def stored(plane: ControlPlane) -> dict[str, Raw]:
    return {
        item["metadata"]["name"]: {"apiVersion": "apps/v1", "kind": kind, **_read_by_apply(item)}
        for kind, path in PATHS.items()
        for item in plane.api.call("GET", path)[1]["items"]
    }


def _read_by_apply(item: Raw) -> Raw:
    names = ("name", "namespace", "annotations", "managedFields")
    metadata = {name: part for name, part in item["metadata"].items() if name in names}
    return {"metadata": metadata, "spec": item["spec"]}


def main(binaries: str, kubectl: str, seed: str, count: str, out: str) -> None:
    with (
        tempfile.TemporaryDirectory() as folder,
        ControlPlane(Path(binaries), Path(folder), scheduler=False) as plane,
    ):
        cases = record(plane, kubectl, seed, int(count))
    text = "".join(f"{json.dumps(case)}\n" for case in cases)
    Path(out).write_bytes(gzip.compress(text.encode(), mtime=0))
    sys.stdout.write(f"{len(cases)} cases of {count}\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
