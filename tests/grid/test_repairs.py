"""A workload is stuck, and `try` foresees whether its owner's repair works, as a real one did."""

import json

import pytest

from tests.advice.cards import output_of
from tests.grid.cells import cell_named
from tests.recorded.corpus import CORPUS, in_folder, recording

REPAIRS = in_folder("repairs")
SOURCES = ["dump", "snapshot"]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", REPAIRS)
def test_try_foresees_whether_a_repair_works(name, source):
    played = recording(*name.split("/"))

    report = json.loads(CORPUS[name].answer_from(source, "-o", "json", "--no-fixes").out)

    verdict = report["assessment"]["verdict"]
    said_to_recover = [broken["recovers"] for broken in report["alreadyBroken"]]
    assert verdict in played["verdicts"]
    assert set(said_to_recover) <= {played["recovers"]}
    if not played["recovers"] and played["touches"] and verdict != "stuck":
        assert said_to_recover == [False]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("name", [name for name in REPAIRS if name.endswith(".revert")])
def test_check_passes_a_revert_if_the_workload_recovers(name, source):
    answer = CORPUS[name].answer_from(source, words=("check", "earlier.yaml"))

    assert answer.code == (0 if recording(*name.split("/"))["recovers"] else 1)


def tried_for_missing_key(kind, *commands):
    """Return the verdict on the commands, and whether the workload without its key recovers."""
    cell = cell_named(f"missing-key.{kind}")
    script = "\n".join(f"kubectl {command} -n {cell.space}" for command in commands)
    options = "--no-fixes", "-o", "json", "-"
    report = json.loads(output_of(cell.after["items"], "try", *options, script=script))
    recovers = {broken["recovers"] for broken in report["alreadyBroken"]}
    return report["assessment"]["verdict"], recovers


def adding_key(key):
    return f"""patch secret database -p '{{"stringData": {{"{key}": "x"}}}}'"""


DELETE_PENDING = "delete pods --field-selector=status.phase=Pending"


@pytest.mark.parametrize("kind", ["deployment", "statefulset", "daemonset"])
@pytest.mark.parametrize("afterwards", [(), (DELETE_PENDING,)], ids=["alone", "and-delete"])
def test_a_pod_that_waits_for_a_key_starts_once_it_is_written(kind, afterwards):
    answer = tried_for_missing_key(kind, adding_key("db-password"), *afterwards)

    assert answer == ("ok", {True})


def test_another_key_does_not_help_a_pod_that_waits():
    _, recovers = tried_for_missing_key("deployment", adding_key("other"), DELETE_PENDING)

    assert recovers == {False}
