"""Updates of claims and Services, judged by dry runs on a real API server.

    python -m tests.judges.live.record_updates BINARIES COUNT SEED [FILE]

It prints how the verdicts of `check` compare. With FILE, it also writes the record that
tests/findings/upgrades/test_claims_and_services.py replays.
"""

import contextlib
import gzip
import io
import json
import random
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from kschedx.cli.main import run
from tests.findings.sets import node
from tests.judges.live.control_plane import MERGE, ControlPlane

MODES = ("--client-side", "--server-side")
VIEWS = ("dump", "dump and base", "snapshot", "snapshot and base", "older snapshot", "base")
ABSENT = object()
CLAIM = {
    "accessModes": [["ReadWriteOnce"]] * 4
    + [["ReadWriteMany"], ["ReadWriteOncePod", "ReadWriteOnce"]],
    "resources": [{"requests": {"storage": s}} for s in ("1Gi", "2Gi", "2048Mi", "3Gi", "9Gi")],
    "storageClassName": [ABSENT, ABSENT, "fixed", "grows", "grows", "gone", "", None],
    "volumeMode": [ABSENT, ABSENT, "Filesystem", "Block"],
    "volumeName": [ABSENT] * 5 + ["disk", ""],
    "selector": [ABSENT] * 5 + [{"matchLabels": {"a": "b"}}],
    "dataSource": [ABSENT] * 5 + [{"kind": "PersistentVolumeClaim", "name": n} for n in "ab"],
}
HTTP = {"name": "http", "port": 80}
SERVICE = {
    "selector": [{"app": "a"}],
    "type": [ABSENT, "ClusterIP", "NodePort", "LoadBalancer", "LoadBalancer", "ExternalName"],
    "clusterIP": [ABSENT] * 4 + ["None", "None", "", None, "OWN"],
    "ports": [[HTTP]] * 5
    + [[HTTP | {"nodePort": port}] for port in ("OWN", "OWN", 30000, None)]
    + [[HTTP | {"port": 81}], [HTTP, HTTP | {"port": 81}], [HTTP, {"name": "b", "port": 81}]],
    "loadBalancerClass": [ABSENT] * 5 + ["example.com/a", "example.com/b"],
    "externalTrafficPolicy": [ABSENT] * 4 + ["Local", "Cluster"],
    "ipFamilies": [ABSENT] * 5 + [["IPv4"]],
}


def item(kind, name, spec, version="v1", **more):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **more}, **spec}


def pair(number, chance):
    """An old and a new manifest that differ in one or two fields."""
    kind, fields = chance.choice([("PersistentVolumeClaim", CLAIM), ("Service", SERVICE)])
    old = {name: chance.choice(values) for name, values in fields.items()}
    names = chance.sample(
        [*fields, "resources" if fields is CLAIM else "clusterIP"], chance.choice([1, 2])
    )
    new = old | {name: chance.choice(fields[name]) for name in names}
    for spec in (old, new):
        spec = {name: value for name, value in spec.items() if value is not ABSENT}
        if spec.get("type") == "ExternalName":
            spec = {"type": "ExternalName", "externalName": "a.example"}
        if spec.get("clusterIP") == "OWN":
            spec["clusterIP"] = f"10.0.{1 + number // 250}.{1 + number % 250}"
        text = json.dumps(spec).replace('"OWN"', str(30001 + number))
        yield item(kind, f"x{number}", {"spec": json.loads(text)}, namespace="prod")


def as_list(items):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


def record(binaries, folder, mode, count, seed):
    chance = random.Random(f"{seed}{mode}")
    options = ["--service-cluster-ip-range=10.0.0.0/12", "--service-node-port-range=20000-60000"]
    options += ["--disable-admission-plugins=ServiceAccount"]
    with WithDefaultClass(binaries, folder, scheduler=False, server_options=options) as plane:

        def kubectl(*arguments, items=()):
            command = [binaries / "kubectl", f"--kubeconfig={plane.kubeconfig}", *arguments]
            command.append(f"--cache-dir={folder}/cache")
            return subprocess.run(
                command, input=as_list(items), capture_output=True, text=True, check=False
            ).stdout

        def apply(items, *more):
            """The names of those that are accepted."""
            side = f"--server-side={mode == '--server-side'}"
            said = kubectl(
                "apply",
                side,
                "--validate=false",
                "--openapi-patch=false",
                "-f",
                "-",
                "-o",
                "name",
                *more,
                items=items,
            )
            return {line.partition("/")[2] for line in said.split()}

        storage = "storage.k8s.io/v1"
        default = {"storageclass.kubernetes.io/is-default-class": "true"}
        limits = [{"type": "PersistentVolumeClaim", "max": {"storage": "8Gi"}}]
        holder = {"type": "NodePort", "ports": [HTTP | {"nodePort": 30000}]}
        given = [
            item("Namespace", "prod", {}),
            item("StorageClass", "fixed", {"provisioner": "a/b"}, storage, annotations=default),
            item(
                "StorageClass",
                "grows",
                {"provisioner": "a/b", "allowVolumeExpansion": True},
                storage,
            ),
            item("LimitRange", "most", {"spec": {"limits": limits}}, namespace="prod"),
            item("Service", "holder", {"spec": holder}, namespace="prod"),
        ]
        assert len(apply(given)) == len(given)
        pairs = [tuple(pair(number, chance)) for number in range(count)]
        created = apply([old for old, _ in pairs])
        base = [old for old, _ in pairs if old["metadata"]["name"] in created]
        for claim in (
            manifest
            for manifest in base
            if manifest["kind"] != "Service" and chance.random() < 0.85
        ):
            path = f"/api/v1/namespaces/prod/persistentvolumeclaims/{claim['metadata']['name']}"
            plane.api.call("PATCH", path, {"spec": {"volumeName": "disk"}}, MERGE)
            size = chance.choice(
                [claim["spec"]["resources"]["requests"]] * 5 + [{"storage": "1Gi"}]
            )
            bound = {"status": {"phase": "Bound", "capacity": size}}
            assert plane.api.call("PATCH", f"{path}/status", bound, MERGE)[0] == 200
        new = [manifest for _, manifest in pairs]
        accepted = apply(new, "--dry-run=server")
        dump = kubectl("get", "svc,pvc,sc,limits", "-A", "-o", "json", "--show-managed-fields")
    stored = json.loads(dump)["items"]
    return {"mode": mode, "stored": stored, "base": base, "new": new, "accepted": sorted(accepted)}


class WithDefaultClass(ControlPlane):
    def _run(self, name, *arguments):
        super()._run(
            name, *(argument for argument in arguments if "DefaultStorageClass" not in argument)
        )


def verdicts(recorded, view, folder):
    """For each object: right, not checked, false pass, false error or excepted.

    An accepted object is "excepted" if its error says "may", and names when it is accepted.
    """
    stored = recorded["stored"]
    if view == "base":
        names = {of_base["metadata"]["name"] for of_base in recorded["base"]}
        stored = [
            stored_item for stored_item in stored if stored_item["metadata"]["name"] not in names
        ]
    cluster, new, base = (folder / name for name in ("cluster", "new.json", "base.json"))
    cluster.write_text(f"{node('a')}---\n{as_list(stored)}")
    new.write_text(as_list(recorded["new"]))
    base.write_text(as_list(recorded["base"]))
    source = ["-f", str(cluster), "--complete", "--k8s-version=1.34.3", "-q"]
    with contextlib.redirect_stdout(io.StringIO()):
        if "snapshot" in view:
            saved = cluster.with_name("saved.json")
            assert run(["snapshot", str(saved), *source]) == 0
            saved.replace(cluster)
    if view == "older snapshot":
        saved = json.loads(cluster.read_text())
        for saved_item in saved["items"]:
            saved_item.pop("allowVolumeExpansion", None)
            saved_item["metadata"].pop("annotations", None) if saved_item[
                "kind"
            ] != "StorageClass" else None
            saved_item.pop("spec") if saved_item["kind"] == "Service" else None
        cluster.write_text(json.dumps(saved))
    options = [
        "--allow-empty",
        "-o",
        "json",
        recorded["mode"],
        *(["--base", str(base)] if "base" in view else []),
    ]
    with contextlib.redirect_stdout(io.StringIO()) as out:
        run(["check", str(new), *source, *options])
    rules, certain = {}, set()
    for finding in json.loads(out.getvalue())["findings"]:
        rules.setdefault(finding["object"]["name"], set()).add(finding["rule"])
        if finding["rule"] == "immutable-field" and "may refuse" not in finding["message"]:
            certain.add(finding["object"]["name"])
    told = {}
    for name in (of_new["metadata"]["name"] for of_new in recorded["new"]):
        found, accepted = rules.get(name, ()), name in recorded["accepted"]
        if "immutable-field" in found:
            error = "false error" if name in certain else "excepted"
            told[name] = error if accepted else "right"
        else:
            told[name] = "not checked" if found else "right" if accepted else "false pass"
    return told


def main(binaries, count, seed, file=None):
    records = []
    for mode in MODES:
        with tempfile.TemporaryDirectory() as folder:
            records.append(record(Path(binaries), Path(folder), mode, int(count), seed))
    if file:
        Path(file).write_bytes(gzip.compress(json.dumps(records).encode(), mtime=0))
    for recorded in records:
        sys.stdout.write(f"{recorded['mode']}: {len(recorded['accepted'])} of {count} accepted\n")
        for view in VIEWS:
            with tempfile.TemporaryDirectory() as folder:
                counts = Counter(verdicts(recorded, view, Path(folder)).values())
            sys.stdout.write(f"  {view}: {dict(counts)}\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
