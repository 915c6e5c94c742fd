"""YAML that ends early is still valid, but the lost objects may show a risk."""

import pytest
import yaml

from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node

WEB = deployment("web", "1", "n1")


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for whole, cut, items in (
        ("whole.yaml", "cut.yaml", [node("n1"), node("n2"), *WEB]),
        ("web.yaml", "cut-web.yaml", WEB[:1]),
    ):
        text = yaml.safe_dump({"apiVersion": "v1", "items": items})
        (tmp_path / cut).write_text(text)
        (tmp_path / whole).write_text(f"{text}kind: List\n")


@pytest.mark.parametrize("question", ["why -f cut.yaml", "why deploy/web -f cut.yaml"])
def test_an_explanation_warns_once(question):
    answer = ask(*question.split(), "--complete")

    assert " ".join(answer.out.split()).count("seems to be cut off") == 1


@pytest.mark.parametrize(
    "question",
    [
        "why --exit-code -f cut.yaml",
        "why deploy/web -f whole.yaml --with cut.yaml",
        "snapshot saved.json -f cut.yaml",
        "simulate-upgrade deploy/web -f cut.yaml",
        "simulate-upgrade --all -f cut.yaml",
        "simulate-upgrade --to cut-web.yaml -f whole.yaml",
        "simulate-drain n1 -f cut.yaml",
        "try -f cut.yaml kubectl cordon n1",
        "check web.yaml -f cut.yaml",
        "check cut-web.yaml -f whole.yaml",
        "check web.yaml --base cut-web.yaml -f whole.yaml",
    ],
)
def test_a_verdict_or_a_snapshot_is_refused(question):
    command, *arguments = question.split()

    answer = ask(command, "--complete", *arguments)

    assert answer.code == 3
    assert "seems to be cut off" in answer.err
