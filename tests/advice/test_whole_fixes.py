"""A fix covers all that its cause has hit, and names what its result depends on."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node, spec
from tests.screens import flat

ZONE = "topology.kubernetes.io/zone"


def item(kind: str, name: str, **fields: Any) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}


def screen(folder: Path, items: list[Any], *question: str) -> str:
    (file := folder / "cluster.json").write_text(json.dumps(items))
    return flat(ask(question[0], "-f", str(file), "--complete", *question[1:]).out)


def applied(folder: Path, items: list[Any], manifest: Any) -> str:
    (file := folder / "change.json").write_text(json.dumps(manifest))
    return screen(folder, items, "try", f"kubectl apply -f {file}")


@pytest.mark.parametrize(
    ("names", "hard", "limit"),
    [("ab", "20", "2"), ("a", "20", ""), ("ab", "3", "")],
    ids=["several workloads", "one workload", "too small a quota"],
)
def test_limit_range_covers_all_workloads_and_their_requests(
    tmp_path: Path, names: str, hard: str, limit: str
) -> None:
    items = [node("n1", "8"), *(each for name in names for each in deployment(name, "2", "n1"))]

    text = applied(tmp_path, items, item("ResourceQuota", "q", spec={"hard": {"limits.cpu": hard}}))

    assert ("1. Add a LimitRange" in text) == bool(limit)
    assert (f"gets limits.cpu {limit}" in text) == bool(limit)


@pytest.mark.parametrize("keys", [("login", "token"), ("login",)])
def test_cron_job_gets_fixes_for_all_missing_keys(tmp_path: Path, keys: tuple[str, ...]) -> None:
    pod_spec = spec("1", restartPolicy="Never")
    pod_spec["containers"][0]["env"] = [
        {"name": key, "valueFrom": {"secretKeyRef": {"name": "db", "key": key}}} for key in "AB"
    ]
    job = {"schedule": "0 * * * *", "jobTemplate": {"spec": {"template": {"spec": pod_spec}}}}
    items = [node("n1"), item("Secret", "db", data=dict.fromkeys(keys, "c2VjcmV0"))]

    text = applied(tmp_path, items, item("CronJob", "copy", apiVersion="batch/v1", spec=job))

    assert "the keys A and B to Secret default/db" in text
    assert ("that Secret db has (login" in text) == (len(keys) == 2)
    assert "c2VjcmV0" not in text


def test_higher_quota_comes_with_a_node_if_the_nodes_are_full_too(tmp_path: Path) -> None:
    web = deployment("web", "1", "n1", "n1", workload_spec={"strategy": {"type": "Recreate"}})
    for each in web[:2]:
        each["spec"]["replicas"] = 4
    quota = item("ResourceQuota", "q", spec={"hard": {"pods": "2"}})

    text = screen(tmp_path, [node("n1", "3900m"), quota, *web], "why", "deploy/web")

    assert "with the higher quota alone, 1 pod still fits no node" in text
    assert "and lower the cpu request" in text
    assert "and add a node" in text


@pytest.mark.parametrize("selector", [{ZONE: "a"}, {}])
def test_new_node_has_a_zone_if_any_evicted_pod_needs_it(tmp_path: Path, selector: Any) -> None:
    items = [
        *(node(zone, labels={ZONE: zone}) for zone in "ab"),
        *deployment("api", "1", "a", "a"),
        budget("api", "api", maxUnavailable=1),
        *deployment("full", "4", "b"),
        *deployment("web", "1", "a", nodeSelector=selector),
    ]

    text = screen(tmp_path, items, "simulate-drain", "a")

    assert "a node like a (4 cpu, 16Gi)" in text
    assert ("16Gi) in zone a" in text) == bool(selector)


@pytest.mark.parametrize("read_only", [False, True])
def test_old_pod_may_stop_first_if_it_writes_the_claim_of_a_crashing_one(
    tmp_path: Path, *, read_only: bool
) -> None:
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "data", "readOnly": read_only}}
    old = deployment("web", "1", "n1", volumes=[volume])
    new = json.loads(json.dumps(old).replace("old", "new").replace("app:1", "app:2"))
    for revision, replica_set in enumerate((old[1], new[1]), 1):
        annotations = {"deployment.kubernetes.io/revision": str(revision)}
        replica_set["metadata"]["annotations"] = annotations
    crashing = {"waiting": {"reason": "CrashLoopBackOff"}}
    new[2]["metadata"] |= {"name": "web-crashing", "uid": "web-crashing"}
    new[2]["status"] |= {
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [{"name": "c", "restartCount": 9, "state": crashing}],
    }

    text = screen(tmp_path, [node("n1"), *new, *old[1:]], "why", "deploy/web")

    assert "keeps crashing" in text
    assert ("stop the old pod first" in text) != read_only
