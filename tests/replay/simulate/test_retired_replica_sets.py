"""A simulation starts without retired ReplicaSets, and still acts as if it had them."""

import json

import pytest

from benchmarks.clusters import as_stored
from tests.questions import ask

CLUSTER = list(as_stored.cluster(nodes=6, pods_per_node=5))
REPLICA_SETS = [
    each["metadata"]["name"]
    for each in CLUSTER
    if each["kind"] == "ReplicaSet" and each["metadata"]["namespace"] == "team-0"
]
RETIRED = next(name for name in REPLICA_SETS if name.startswith("app-2-"))
FULL = {"count/replicasets.apps": str(len(REPLICA_SETS))}
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "sets", "namespace": "team-0", "uid": "sets"},
    "spec": {"hard": FULL},
    "status": {"hard": FULL, "used": FULL},
}
NEW_IMAGE = "set image deploy/app-2 app=other:2"


@pytest.mark.parametrize(
    ("commands", "verdict"),
    [
        ([NEW_IMAGE], "Stuck"),
        (["rollout undo deploy/app-2 --to-revision=1"], "OK"),
        ([f"delete rs/{RETIRED}", NEW_IMAGE], "OK"),
        ([f"label rs/{RETIRED} kept=yes", NEW_IMAGE], "Stuck"),
    ],
)
def test_they_fill_a_quota_and_serve_a_rollback(tmp_path, commands, verdict):
    script = "\n".join(f"kubectl -n team-0 {command}" for command in commands)
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*CLUSTER, QUOTA]}))

    answer = ask("try", "-f", str(file), "--complete", "--no-fixes", "--", script)

    assert answer.out.startswith(f"{verdict}: ")
