"""Upgrades from public reports and of public charts, each rebuilt as a small cluster.

A case names its source, the truth, and patterns for the screen. Truths and patterns are
model-labelled.
"""

import re
import tomllib
from pathlib import Path

import pytest

from kschedx.cli.main import run

FOLDER = Path(__file__).parents[1] / "fixtures" / "upgrades"


@pytest.mark.parametrize("path", sorted(FOLDER.glob("*.toml")), ids=lambda path: path.stem)
def test_answer_matches_the_reported_outcome(path, monkeypatch, capsys):
    case = tomllib.loads(path.read_text())
    monkeypatch.chdir(FOLDER)

    code = run([*case["args"], "-f", f"{path.stem}.yaml"])
    out = capsys.readouterr().out
    first, screen = out.partition("\n")[0], " ".join(out.split())

    assert code == case.get("exit", 0)
    assert [each for each in case.get("first", ()) if not re.search(each, first)] == []
    assert [each for each in case.get("screen", ()) if not re.search(each, screen)] == []
    assert [each for each in case.get("never", ()) if re.search(each, screen)] == []
