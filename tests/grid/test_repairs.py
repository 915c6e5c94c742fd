"""A workload is stuck, and `try` foresees whether its owner's repair works, as a real one did."""

import json

import pytest

from tests.grid.recordings import ask_in, names_in, recording, save_cluster

REPAIRS = names_in("repairs")
SOURCES = ["dump", "snapshot"]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", REPAIRS)
def test_try_foresees_whether_a_repair_works(name, source, tmp_path):
    played = recording("repairs", name)
    save_cluster(tmp_path, played["cluster"], source)
    (tmp_path / "earlier.yaml").write_text(played["earlier"])

    report = json.loads(ask_in(tmp_path, ["try", "--no-fixes"], played["script"]).out)

    verdict = report["assessment"]["verdict"]
    said_to_recover = [broken["recovers"] for broken in report["alreadyBroken"]]
    assert verdict in played["verdicts"]
    assert set(said_to_recover) <= {played["recovers"]}
    if not played["recovers"] and played["touches"] and verdict != "stuck":
        assert said_to_recover == [False]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", [name for name in REPAIRS if name.endswith(".revert")])
def test_check_passes_a_revert_if_the_workload_recovers(name, source, tmp_path):
    played = recording("repairs", name)
    save_cluster(tmp_path, played["cluster"], source)
    (tmp_path / "earlier.yaml").write_text(played["earlier"])

    answer = ask_in(tmp_path, ["check", "earlier.yaml"])

    assert answer.code == (0 if played["recovers"] else 1)
