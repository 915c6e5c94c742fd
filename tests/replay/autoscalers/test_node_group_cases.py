"""Small clusters, each with one thing that Cluster Autoscaler does or reports."""

import json

import pytest

from kschedx.cli.main import run
from tests.diagnosis.cards import parts_of
from tests.replay.autoscalers.node_group_cases import CASES, CLUSTERS


@pytest.mark.parametrize("case", CASES)
def test_answer_says_what_the_autoscaler_does(case, tmp_path, capsys):
    command, values = CASES[case]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": CLUSTERS[case]}))

    run([*command.split(), "-f", str(path), "--complete"])

    screen = capsys.readouterr().out
    card = parts_of(screen)
    card["screen"] = screen
    assert card.lacks(values) == []
