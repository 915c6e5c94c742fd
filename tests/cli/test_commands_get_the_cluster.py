"""Each printed command acts on the cluster that the question named."""

import json

import pytest

from kschedx.input.live.access import ClusterAccess
from tests.cli.named_server import Server
from tests.input.live.tls_server import write_kubeconfig
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node, pod
from tests.replay.simulate.operators import owned

NODES = [node("n1"), node("n2")]
WEB = deployment("web", "1", "n1")
KEPT = [*NODES, *WEB, budget("web", "web", minAvailable=1)]
OPERATED = [
    owned(item, "db.example.com/v1", "Store", "db")
    for item in (pod("db", "1", on="n1", labels={"app": "db"}), budget("db", "db", minAvailable=1))
]
PINNED = [*NODES, *deployment("web", "1", "n1", nodeSelector={"kubernetes.io/hostname": "n1"})]
QUESTIONS = {
    "a restart": (KEPT, "simulate-drain n1", {"Run"}),
    "an upgrade": (KEPT, "simulate-upgrade --nodes kubernetes.io/hostname=n1", {"Run"}),
    "an operator": ([*NODES, *OPERATED], "simulate-drain n1", {"Run", "Check"}),
    "a pinned pod": (
        [*PINNED, budget("web", "web", minAvailable=1)],
        "simulate-upgrade --nodes kubernetes.io/hostname=n1 --like eks",
        {"Run"},
    ),
    "a refused change": ([*NODES, *WEB], "check new.json", {"Run"}),
}


@pytest.mark.parametrize(("items", "command", "labels"), QUESTIONS.values(), ids=QUESTIONS)
def test_every_kubectl_gets_the_options_once(tmp_path, monkeypatch, items, command, labels):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(ClusterAccess, "connect", lambda _: Server(items))
    write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1"}, {})
    spec = json.loads(json.dumps(WEB[0]["spec"]))
    spec["selector"]["matchLabels"]["v"] = spec["template"]["metadata"]["labels"]["v"] = "2"
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}}
    (tmp_path / "new.json").write_text(json.dumps(manifest | {"spec": spec}))

    screen = ask(*command.split(), "--kubeconfig", "config", "--context", "test").out

    lines = [line.split() for line in screen.splitlines() if "kubectl " in line]
    assert {words[0] for words in lines} - {"kubectl"} == labels, screen
    for words in lines:
        options = [word for word in words if word.startswith(("--kubeconfig", "--context"))]
        assert options == ["--kubeconfig=config", "--context=test"], screen
