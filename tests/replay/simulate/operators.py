"""The pods of operators, with the owners and labels that the real operators give them.

Each function takes the name of the custom resource, and the node of each pod. An empty node name
leaves the pod Pending.
"""

from __future__ import annotations

import contextlib
import io
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from kschedx.answers.rollouts.requested_change import RequestedChange
from kschedx.answers.rollouts.upgrade_target import simulate_change
from kschedx.cli.main import run as run_command
from kschedx.model.snapshot.snapshot import Snapshot
from tests.replay.simulate.clusters import Raw, choice, options, pod, stateful_set

ECK = "elasticsearch.k8s.elastic.co"


def owned(item: Raw, api_version: str, kind: str, name: str) -> Raw:
    reference = {"apiVersion": api_version, "kind": kind, "name": name, "controller": True}
    item["metadata"]["ownerReferences"] = [reference]
    return item


def resource(api_version: str, kind: str, name: str, **spec: Any) -> Raw:
    metadata = {"name": name, "namespace": "default", "uid": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


def cloudnative_pg(name: str, cpu: str, *nodes: str, primary: int = 1) -> list[Raw]:
    def instance(number: int, node: str) -> Raw:
        role = "primary" if number == primary else "replica"
        labels = {"cnpg.io/cluster": name, "cnpg.io/instanceRole": role}
        item = pod(f"{name}-{number}", cpu, on=node, labels=labels)
        return owned(item, "postgresql.cnpg.io/v1", "Cluster", name)

    return [instance(number, node) for number, node in enumerate(nodes, 1)]


def strimzi(
    name: str, cpu: str, *nodes: str, pool: str = "brokers", first: int = 0, roles: str = "broker"
) -> list[Raw]:
    labels = {
        "strimzi.io/cluster": name,
        "strimzi.io/kind": "Kafka",
        "strimzi.io/pool-name": pool,
        **{f"strimzi.io/{r}-role": str(r in roles).lower() for r in ("broker", "controller")},
    }
    pods = (pod(f"{name}-{pool}-{i}", cpu, on=n, labels=labels) for i, n in enumerate(nodes, first))
    return [owned(each, "core.strimzi.io/v1", "StrimziPodSet", f"{name}-{pool}") for each in pods]


def _labelled_set(
    name: str, cpu: str, nodes: tuple[str, ...], labels: Mapping[str, str], workload_spec: Raw
) -> list[Raw]:
    item, *pods = stateful_set(name, cpu, *nodes, workload_spec=workload_spec)
    for metadata in (item["spec"]["template"]["metadata"], *(each["metadata"] for each in pods)):
        metadata["labels"] = {**metadata["labels"], **labels}
    return [item, *pods]


def eck(name: str, cpu: str, *nodes: str, node_set: str = "data", roles: str = "data") -> list[Raw]:
    labels = {
        f"{ECK}/cluster-name": name,
        f"{ECK}/version": "9.1.0",
        f"{ECK}/node-master": "false",
        **{f"{ECK}/node-{role}": "true" for role in roles.split()},
    }
    workload_spec = {"podManagementPolicy": "Parallel", "updateStrategy": {"type": "OnDelete"}}
    item, *pods = _labelled_set(f"{name}-es-{node_set}", cpu, nodes, labels, workload_spec)
    return [owned(item, f"{ECK}/v1", "Elasticsearch", name), *pods]


def zalando(name: str, cpu: str, *nodes: str, primary: int = 0) -> list[Raw]:
    labels = {"application": "spilo", "cluster-name": name}
    item, *pods = _labelled_set(name, cpu, nodes, labels, {"updateStrategy": {"type": "OnDelete"}})
    for number, each in enumerate(pods):
        each["metadata"]["labels"]["spilo-role"] = "master" if number == primary else "replica"
    return [item, *pods]


def prometheus(name: str, cpu: str, *nodes: str, shard: str = "") -> list[Raw]:
    workload_spec = {"podManagementPolicy": "Parallel"}
    item, *pods = stateful_set(
        f"prometheus-{name}{shard}", cpu, *nodes, workload_spec=workload_spec
    )
    return [owned(item, "monitoring.coreos.com/v1", "Prometheus", name), *pods]


def rabbitmq(name: str, cpu: str, *nodes: str) -> list[Raw]:
    workload_spec = {"podManagementPolicy": "Parallel"}
    item, *pods = stateful_set(f"{name}-server", cpu, *nodes, workload_spec=workload_spec)
    return [owned(item, "rabbitmq.com/v1beta1", "RabbitmqCluster", name), *pods]


def unlisted(name: str, cpu: str, *nodes: str) -> list[Raw]:
    pods = (pod(f"{name}-{number}", cpu, on=node) for number, node in enumerate(nodes))
    return [owned(each, "db.example.com/v1", "Ledger", name) for each in pods]


def upgrade(snapshot: Snapshot, target: str, never_ready: bool = False, **change: Any) -> Any:
    """The answer of simulate-upgrade; `change` has the fields of RequestedChange."""
    how = options(never_ready=never_ready)
    return simulate_change(snapshot, choice(), (target, None), RequestedChange(**change), how)


def after_redaction(items: list[Raw], folder: Path, *command: str) -> Any:
    """The JSON answer of a command for a redacted snapshot of these objects."""
    plain, redacted = folder / "plain.json", str(folder / "redacted.json")
    plain.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    run_command(["snapshot", redacted, "--redact", "-f", str(plain), "--complete"])
    with contextlib.redirect_stdout(io.StringIO()) as output:
        run_command([*command, "-f", redacted, "-o", "json"])
    return json.loads(output.getvalue())


def deleted(run: Any) -> list[str]:
    """The names of the pods that a simulated rollout deletes, in order."""
    return [e.pod.partition("/")[2] for e in run.timeline if e.event == "deleted"]
