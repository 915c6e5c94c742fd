"""Answers from dumps that lack pods or nodes, or come from an old cluster."""

import json

import pytest

from tests.questions import ask
from tests.screens import flat

ROOM = {"cpu": "4", "memory": "8Gi", "pods": "110"}


def node(version="v1.35.4"):
    status = {"allocatable": ROOM, "nodeInfo": {"kubeletVersion": version}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "w1"}, "status": status}


def pod(reason, **spec):
    message = f"0/1 nodes are available: 1 {reason}."
    condition = {"type": "PodScheduled", "status": "False", "message": message}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "web", "namespace": "shop", "uid": "1"},
        "spec": {"containers": [{"name": "app"}], **spec},
        "status": {"phase": "Pending", "conditions": [condition]},
    }


def saved(path, *items):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(path)


def test_answer_from_an_insights_archive_says_that_it_has_only_some_pods(tmp_path):
    containers = [{"name": "app", "ports": [{"containerPort": 80, "hostPort": 80}]}]
    reason = "node(s) didn't have free ports for the requested pod ports"
    files = {
        "node/w1.json": node(),
        "pod/shop/web.json": pod(reason, containers=containers),
        "clusteroperator/dns.json": {},
    }
    for name, item in files.items():
        path = tmp_path / "config" / name
        path.parent.mkdir(parents=True)
        path.write_text(
            json.dumps({k: v for k, v in item.items() if k not in ("apiVersion", "kind")})
        )

    said = ask("why", "shop/web", "-f", str(tmp_path))

    assert "only pods of shop were read" in said.err
    assert "didn't have free ports" in flat(said.out)


@pytest.mark.parametrize(("version", "code"), [("v1.21.1", 0), ("v1.35.4", 1)])
def test_verify_does_not_compare_the_wording_of_a_version_that_is_not_replayed(
    tmp_path, version, code
):
    waiting = pod("node(s) didn't match node selector", nodeSelector={"disk": "ssd"})

    assert ask("verify", "-f", saved(tmp_path / "a.json", node(version), waiting)).code == code


@pytest.mark.parametrize(
    ("reason", "kept"),
    [
        ("Insufficient memory", ["Insufficient memory"]),
        ("node(s) had untolerated taint {acme: secret}", ["node(s) had untolerated taint(s)"]),
        ("Too many pods. preemption: acme says no", ["Too many pods"]),
        ("Insufficient acme.example/dongle", []),
        ("node(s) had acme pressure", []),
        ('persistentvolumeclaim "acme" not found', []),
    ],
)
def test_redaction_without_nodes_keeps_the_reasons_that_have_no_names(tmp_path, reason, kept):
    source, target = saved(tmp_path / "a.json", pod(reason)), tmp_path / "b.json"

    said = ask("snapshot", str(target), "--redact", "-f", source)

    (explanation,) = json.loads(ask("why", "-f", str(target), "-o", "json").out)["explanations"]
    assert explanation["diagnosis"]["facts"]["reasons"] == kept
    assert "acme" not in target.read_text()
    assert ("no longer shows why" in said.out) == (not kept)
    assert "equal results" not in said.out


@pytest.mark.parametrize(("used", "named"), [("10Gi", "disks"), ("9Gi", "")])
def test_quota_without_room_for_a_missing_claim_is_named(tmp_path, used, named):
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "disks", "namespace": "shop"},
        "spec": {"hard": {"requests.storage": "10Gi"}},
        "status": {"used": {"requests.storage": used}},
    }
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    source = saved(tmp_path / "a.json", node(), quota, pod("other", volumes=volumes))

    said = ask("why", "shop/web", "--complete", "-f", source, "-o", "json")

    (explanation,) = json.loads(said.out)["explanations"]
    assert explanation["diagnosis"]["facts"]["quota"] == named
    assert ("ResourceQuota" in explanation["fixes"]["items"][0]["message"]) == bool(named)
