"""Runs `simulate-drain` and `simulate-upgrade --nodes` on small clusters, and builds them."""

import contextlib
import io
import json
import re
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

from kschedx.cli.main import run
from tests.form import form_faults
from tests.harms import unsaid_harm
from tests.replay.simulate.clusters import Raw, budget, node
from tests.replay.simulate.operators import (
    cloudnative_pg,
    owned,
)
from tests.screens import Screen, flat

ZONE = "topology.kubernetes.io/zone"
HOST = "kubernetes.io/hostname"
Parts = list[Raw | list[Raw]]


class Answer(NamedTuple):
    status: int
    text: str
    report: dict[str, Any]
    screen: Screen

    @property
    def outcome(self) -> str:
        return str(self.report["outcome"])

    @property
    def fixes(self) -> list[list[str]]:
        return [[step["code"] for step in fix["steps"]] for fix in self.report["fixes"]]

    @property
    def commands(self) -> list[str]:
        return [step["command"] for fix in self.report["fixes"] for step in fix["steps"]]

    @property
    def blocks(self) -> list[tuple[str, str]]:
        """The Run, Wait and Check rows of fix 1, each with its label and its commands."""
        rows = self.report["fixes"][0]["rows"]
        return [
            (row["label"], " ".join(row["lines"]))
            for row in rows
            if row["label"] == "Wait" or (row["label"] in ("Run", "Check") and row["lines"])
        ]

    def has(self, label: str, *values: str) -> bool:
        """Return whether the screen has all values under that label, above its fixes."""
        return label in self.screen.rows and not self.screen.lacks((), {label: values})

    def ready(self, workload: str) -> tuple[int, int, int]:
        """Return a workload's Ready pods before the drain, at their lowest and at the end."""
        (row,) = (w for w in self.report["worst"]["workloads"] if w["workload"] == workload)
        return row["before"], row["lowest"], row["after"]


def answer(parts: Parts, command: str, *, is_long: bool = False) -> Answer:
    """Run the command, and check the form of its screen. The commands of fix 1 may make it long."""
    items = [item for part in parts for item in (part if isinstance(part, list) else [part])]
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "cluster.json")
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        arguments = [*command.split(), "-f", str(path), "--complete", "-q"]
        with contextlib.redirect_stdout(io.StringIO()) as screen:
            status = run(arguments)
        with contextlib.redirect_stdout(io.StringIO()) as report:
            run([*arguments, "-o", "json"])
        with contextlib.redirect_stdout(io.StringIO()) as details:
            if "--delete-emptydir-data" in arguments:  # that loss is accepted, and so a detail
                run([*arguments, "--details"])
    text = screen.getvalue()
    assert form_faults(text) == ([f"{len(text.splitlines())} lines"] if is_long else []), text
    unsaid = unsaid_harm(json.loads(report.getvalue()), text)
    accepted = " ".join(re.findall(r"emptyDir data of .*? is lost", flat(details.getvalue())))
    unsaid = [harm for harm in unsaid if not (harm.kind == "data" and harm.is_in(accepted))]
    # The Deployments of Ceph's daemons are named by their CephCluster.
    assert "CephCluster" in text or not unsaid, text
    return Answer(status, flat(text), json.loads(report.getvalue()), Screen.of(text))


def pool(zones: str, cpu: str = "4") -> list[Raw]:
    """Return the nodes n1, n2 and so on, one for each letter in `zones`."""
    return [node(f"n{n}", cpu, labels={"pool": "a", ZONE: z}) for n, z in enumerate(zones, 1)]


def budget_over(name: str, labels: dict[str, str], **rule: Any) -> Raw:
    item = budget(name, "", **rule)
    item["spec"]["selector"] = {"matchLabels": labels}
    return item


def with_volumes(items: list[Raw], key: str, *places: str) -> list[Raw]:
    """Give each pod of a StatefulSet a volume that only nodes with `key` at its place can reach."""
    item, *pods = items
    size = {"storage": "1Gi"}
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "disk"}
    claim_spec = {**spec, "resources": {"requests": size}}
    item["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim_spec}]
    objects = []
    for each, place in zip(pods, places, strict=True):
        name = f"data-{each['metadata']['name']}"
        each["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        term = {"matchExpressions": [{"key": key, "operator": "In", "values": [place]}]}
        bound = {"pv.kubernetes.io/bind-completed": "yes"}
        objects += [
            {
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "metadata": {"name": name, "namespace": "default", "annotations": bound},
                "spec": {**claim_spec, "volumeName": name},
                "status": {"phase": "Bound"},
            },
            {
                "apiVersion": "v1",
                "kind": "PersistentVolume",
                "metadata": {"name": name},
                "spec": {
                    **spec,
                    "capacity": size,
                    "claimRef": {"name": name, "namespace": "default"},
                    "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
                },
                "status": {"phase": "Bound"},
            },
        ]
    return [*items, *objects]


CNPG = "postgresql.cnpg.io/v1"


def postgres(*nodes: str, name: str = "pg") -> list[Raw]:
    """Return a cluster of CloudNativePG with the budgets that upstream's test expects."""

    def over(suffix: str, role: str, count: int) -> Raw:
        labels = {"cnpg.io/cluster": name, "cnpg.io/instanceRole": role}
        return owned(budget_over(name + suffix, labels, minAvailable=count), CNPG, "Cluster", name)

    replicas = [over("", "replica", len(nodes) - 2)] if len(nodes) >= 3 else []
    return [*cloudnative_pg(name, "1", *nodes), over("-primary", "primary", 1), *replicas]
