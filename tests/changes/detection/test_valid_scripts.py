"""No valid script ends with an internal error, however its commands meet on a few objects."""

import json
import os
import random

import pytest

from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.kinds import parse_kind
from tests.changes.detection.recordings import cluster_of, tried
from tests.questions import read_once
from tests.sample import PARTS

SCRIPTS_PER_PART = int(os.environ.get("KSCHEDX_SCRIPTS", "120")) // len(PARTS)
SEED = os.environ.get("KSCHEDX_SEED", "1")
WORKLOADS = (
    ("deployment", "portal", "web"),
    ("deployment", "billing", "payments"),
    ("statefulset", "storage", "mysql"),
    ("statefulset", "storage", "kafka"),
    ("daemonset", "ops", "node-monitor"),
    ("job", "ops", "backfill"),
)
COMMANDS = """
apply -f {file}
apply -f {file}
create -f {file}
replace --force -f {file}
delete {item}
delete {item} --cascade=orphan
delete {item} --cascade=foreground
delete rs {own}
scale rs {own} --replicas=1
delete pods {own}
delete pods {own} --force
delete pdb --all -n {namespace}
delete pvc --all -n {namespace} --wait=false
delete secret,configmap,serviceaccount --all -n {namespace}
delete namespace {namespace}
create namespace {namespace}
delete crd brokers.example.com
delete priorityclass standard high
create pdb strict -n {namespace} --selector=app={name} --max-unavailable=0
create service nodeport {name}-2 -n {namespace} --tcp=80:http,443 --node-port=30080
create quota few -n {namespace} --hard=pods=2
scale {item} --replicas=0
scale {item} --replicas=7
set image {item} main=other:2
set resources {item} --requests=cpu=6
label {item} team=a --overwrite
label pods {own} app-
rollout restart {item}
rollout undo {item}
rollout pause {item}
rollout resume {item}
rollout status {item} --timeout=1m
wait pods {own} --for=condition=Ready
drain {node} --ignore-daemonsets --timeout=2m
drain {node} --ignore-daemonsets
drain {node}
cordon {node}
uncordon {node}
delete node {node}
label node {node} pool-
taint node {node} out=1:NoExecute
""".strip().splitlines()


def random_script(chance, folder):
    snapshot = read_once([cluster_of("1")[1]], complete=True)
    kind, namespace, name = chance.choice(WORKLOADS)
    stored = snapshot.original_document(snapshot.get(parse_kind(kind).type, f"{namespace}/{name}"))
    (file := folder / f"{name}.json").write_text(json.dumps(stored))
    nodes = [pod.spec.node_name for pod in snapshot.all(Pod).values() if pod.labels["app"] == name]
    words = {"item": f"{kind}/{name} -n {namespace}", "own": f"-l app={name} -n {namespace}"}
    lines = [
        command.format(
            file=file, namespace=namespace, name=name, node=chance.choice(nodes[:2]), **words
        )
        for command in chance.choices(COMMANDS, k=chance.randint(2, 5))
    ]
    return chance.choice(["\n", "\n", " && ", "; sleep 45; "]).join(
        f"kubectl {line}" for line in lines
    )


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_a_valid_script_gets_an_answer(part, tmp_path):
    chance = random.Random(f"{SEED} {part}")

    reports = [
        tried(cluster_of("1"), random_script(chance, tmp_path)) for _ in range(SCRIPTS_PER_PART)
    ]

    assert any(reports)
