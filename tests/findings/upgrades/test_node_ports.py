"""A Service keeps its own node port, also if its manifest names no namespace."""

import json

from tests.advice.cards import manifest_of
from tests.questions import ask
from tests.replay.simulate.clusters import deployment


def services(folder, *names):
    spec = {"type": "NodePort", "ports": [{"port": 80, "nodePort": 31001}]}
    folder.mkdir()
    (folder / "web.json").write_text(json.dumps(manifest_of(deployment("web", "1", "")[0])))
    for name in names:
        manifest = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}
        (folder / f"{name}.json").write_text(json.dumps(manifest))
    return str(folder)


def test_service_does_not_take_its_port_from_itself(tmp_path):
    folder = services(tmp_path / "old", "vote")

    answer = ask("check", folder, "--no-cluster", "--base", folder)

    assert answer.code == 0, answer.out


def test_new_service_cannot_take_the_port_of_another(tmp_path):
    old = services(tmp_path / "old", "vote")
    new = services(tmp_path / "new", "result", "vote")

    answer = ask("check", new, "--no-cluster", "--base", old)

    assert "refuse Service default/result" in answer.out
    assert "refuse Service default/vote" not in answer.out
