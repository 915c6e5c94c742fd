"""A workload is stuck, and `try` foresees whether its owner's repair works, as a real one did."""

import json

import pytest

from tests.grid.cells import cell_named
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


def tried_for_missing_key(kind, folder, *commands):
    """Return the verdict on the commands, and whether the workload without its key recovers."""
    cell = cell_named(f"missing-key.{kind}")
    save_cluster(folder, cell.after, "dump")
    script = "\n".join(f"kubectl {command} -n {cell.space}" for command in commands)
    report = json.loads(ask_in(folder, ["try", "--no-fixes"], script).out)
    recovers = {broken["recovers"] for broken in report["alreadyBroken"]}
    return report["assessment"]["verdict"], recovers


def adding_key(key):
    return f"""patch secret database -p '{{"stringData": {{"{key}": "x"}}}}'"""


DELETE_PENDING = "delete pods --field-selector=status.phase=Pending"


@pytest.mark.parametrize("kind", ["deployment", "statefulset", "daemonset"])
@pytest.mark.parametrize("afterwards", [(), (DELETE_PENDING,)], ids=["alone", "and-delete"])
def test_a_pod_that_waits_for_a_key_starts_once_it_is_written(kind, afterwards, tmp_path):
    answer = tried_for_missing_key(kind, tmp_path, adding_key("db-password"), *afterwards)

    assert answer == ("ok", {True})


def test_another_key_does_not_help_a_pod_that_waits(tmp_path):
    _, recovers = tried_for_missing_key("deployment", tmp_path, adding_key("other"), DELETE_PENDING)

    assert recovers == {False}
