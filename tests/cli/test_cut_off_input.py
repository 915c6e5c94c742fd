"""YAML that ends early is still valid, so each answer must say that objects may be missing."""

import pytest
import yaml

from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node

WEB = deployment("web", "1", "n1")


@pytest.mark.parametrize(
    "question",
    [
        "why -f cut.yaml",
        "why deploy/web -f cut.yaml",
        "why deploy/web -f whole.yaml --with cut.yaml",
        "simulate-upgrade deploy/web -f cut.yaml",
        "simulate-upgrade --all -f cut.yaml",
        "simulate-upgrade --to cut-web.yaml -f whole.yaml",
        "simulate-drain n1 -f cut.yaml",
        "check web.yaml -f cut.yaml",
        "check cut-web.yaml -f whole.yaml",
        "check web.yaml --base cut-web.yaml -f whole.yaml",
    ],
)
def test_the_answer_itself_warns_once(question, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for whole, cut, items in (
        ("whole.yaml", "cut.yaml", [node("n1"), node("n2"), *WEB]),
        ("web.yaml", "cut-web.yaml", WEB[:1]),
    ):
        text = yaml.safe_dump({"apiVersion": "v1", "items": items})
        (tmp_path / cut).write_text(text)
        (tmp_path / whole).write_text(f"{text}kind: List\n")

    answer = ask(*question.split(), "--complete")

    assert " ".join(answer.out.split()).count("seems to be cut off") == 1
