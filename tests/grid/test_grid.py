"""Each ordinary fault is known for each kind of workload, before the change and after it."""

import json

import pytest

from tests.grid.cells import CELLS, card_in, cell_named, cures, first_value, report_for
from tests.grid.faults import FAULTS, NO_ROOM_ANYWAY
from tests.recorded.corpus import CORPUS

HARMLESS = [name for name in CELLS if name.startswith("harmless.")] + [NO_ROOM_ANYWAY]
FAULTY = [name for name in CELLS if not name.startswith("harmless.")]
FORESEEN = [n for n in FAULTY if FAULTS[n.partition(".")[0]].is_foreseen and n != NO_ROOM_ANYWAY]
HAPPENED = [name for name in FAULTY if not name.startswith("new-selector.")]


def cause_in(report):
    """Return the code of the first obstacle, or else of the diagnosis or the worst risk."""
    if obstacles := first_value(report, "obstacles"):
        return obstacles[0]["code"]
    about_pods = report.get("explanations") or report
    return (first_value(about_pods, "diagnosis") or report["assessment"]["risks"][0])["code"]


def is_whole(fix, cell):
    """Return whether a fix is for all workloads with the fault."""
    names_all = all(name in json.dumps(fix["steps"]) for name in cell.names)
    return (fix["complete"] or not fix["replayed"]) and (cell.fault.is_shared or names_all)


@pytest.mark.parametrize("name", HARMLESS)
def test_a_harmless_release_is_not_stopped(name):
    assessment = report_for("try", name)["assessment"]

    assert assessment["verdict"] in CORPUS[f"grid/{name}"].content.verdicts
    assert {risk["code"] for risk in assessment["risks"]} <= {"outage", "held"}


@pytest.mark.parametrize("name", FORESEEN)
def test_try_foresees_the_fault_and_has_its_cure_for_all_workloads(name):
    cell, report = cell_named(name), report_for("try", name)

    assert report["assessment"]["verdict"] in CORPUS[f"grid/{name}"].content.verdicts
    assert cause_in(report) in cell.fault.causes
    assert any(cures(fix, cell.fault) and is_whole(fix, cell) for fix in card_in(report))


@pytest.mark.parametrize("name", HAPPENED)
def test_why_names_the_cause_and_has_its_cure(name):
    cell, report = cell_named(name), report_for("why", name)

    assert cause_in(report) in cell.fault.causes
    assert any(cures(fix, cell.fault) for fix in card_in(report))


@pytest.mark.parametrize("name", [name for name in HAPPENED if name.startswith("pod-security.")])
def test_a_new_host_path_is_blamed_on_the_workload(name):
    [obstacle] = first_value(report_for("why", name), "obstacles")

    assert "volumes[logs]" in json.dumps([change["field"] for change in obstacle["culprit"]])
