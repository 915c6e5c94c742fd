"""A fix whose rollout is too long to play says so, and comes after the others."""

from pathlib import Path

import pytest

from benchmarks.clusters import every_node
from benchmarks.clusters.objects import write_list
from kschedx.answers import stopped_rollout
from kschedx.cli.main import run

WARNING = "not checked: whether the rollout completes"


def why(folder: Path, *options: str, evictions: bool = False) -> None:
    path = folder / "cluster.json"
    write_list(path, every_node.cluster(nodes=40, full=True))
    without = [] if evictions else ["--without", "pod/prod/urgent"]
    assert run(["why", "agent-0", "-f", str(path), "--complete", *without, *options]) == 0


@pytest.mark.parametrize("options", ["", "-o json", "-o html", "--fix 2", "--fix 2 -o yaml"])
def test_every_format_warns(
    options: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(stopped_rollout, "MOST_LOOKS_FOR_FIX", 500)

    why(tmp_path, *options.split())

    assert WARNING in " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize(("looks", "evictions"), [(50_000, False), (500, True)])
def test_short_rollouts_and_those_with_evictions_are_played_to_the_end(
    looks: int,
    evictions: bool,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(stopped_rollout, "MOST_LOOKS_FOR_FIX", looks)

    why(tmp_path, "--fix", "1", evictions=evictions)

    assert (
        "from 100m to 80m -> fits node-0000 (all 4 waiting pods of DaemonSet agent)\n"
        in capsys.readouterr().out
    )
