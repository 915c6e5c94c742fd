"""`try` names the harm that each recorded script did to a real control plane, and no other."""

import json

import pytest

from tests.changes.detection.recordings import RECORDED, cluster_of
from tests.judges.safety.verdicts import RIGHT, grade, predicted
from tests.questions import ask

NEEDLESS_ALARMS = {
    # An unknown operator may undo the edit. None was running.
    "4711-021": ("caution", {"undone storage/rabbit"}),
    # The DaemonSet does leave three of nine nodes. The judge counts only more than half as harm.
    "4711-068": ("caution", {"removed ops/node-monitor"}),
}


@pytest.mark.parametrize("case", RECORDED)
def test_a_recorded_script_has_the_risks_that_came_true(case):
    said = predicted(cluster_of(case), RECORDED[case])

    mark = grade(RECORDED[case], *said)

    if case in NEEDLESS_ALARMS:
        assert (mark, said) == ("needless alarm", NEEDLESS_ALARMS[case])
    else:
        assert mark in RIGHT, said


def test_a_correction_that_takes_other_workloads_down_is_not_the_first_fix():
    script = RECORDED["4711-042"]["script"]  # removes the label that two StatefulSets select

    report = json.loads(ask("try", *cluster_of("4711-042"), "-o", "json", script).out)

    assert report["fixes"][0]["action"].startswith("Remove pool=stateful from the nodeSelector")
