"""Each ordinary fault is known for each kind of workload, before the change and after it."""

import re

import pytest

from tests.grid.cells import CELLS, FAULTS, NO_ROOM_ANYWAY, cell_named, head_and_fixes

UNTRUE = r"webhook or policy|admission adds|not bound|began to enforce"
"""No cell has a webhook, an unbound claim or a new level of Pod Security."""
POOR = (
    r"(?i)partition|turn off hostNetwork"
    r"|^(or )?(remove|delete) (Deployment|DaemonSet|StatefulSet) \S+, if"
    r"|next-run"
)
"""Fixes that park the rollout or give up the workload, and the made-up name of a CronJob's Job."""
LEAVES_SOME = r"still ha(s|ve) that|stays? stuck|keeps? that risk"
COUNTS_THREE = r"\b(3|three) (work|Deploy|Stateful|Daemon|CronJob)"
HARMLESS = [name for name in CELLS if name.startswith("harmless.")] + [NO_ROOM_ANYWAY]
FAULTY = [name for name in CELLS if not name.startswith("harmless.")]
FORESEEN = [n for n in FAULTY if FAULTS[n.partition(".")[0]].is_foreseen and n != NO_ROOM_ANYWAY]
HAPPENED = [name for name in FAULTY if not name.startswith("new-selector.")]


@pytest.mark.parametrize("name", HARMLESS)
def test_a_harmless_release_is_not_stopped(name, tmp_path):
    screen = cell_named(name).tried(tmp_path, "--no-fixes")

    assert screen.startswith(("OK", "Caution"))
    assert not re.search(f"{UNTRUE}|could not", screen)


@pytest.mark.parametrize("name", FORESEEN)
def test_try_foresees_the_fault_and_its_cause(name, tmp_path):
    cell = cell_named(name)

    head, _ = head_and_fixes(cell.tried(tmp_path, "--no-fixes"))

    assert head.startswith(("Caution", "Unsafe", "Stuck", "Refused"))
    assert re.search(cell.fault.cause, head)
    assert not re.search(UNTRUE, head)


@pytest.mark.parametrize("name", HAPPENED)
def test_why_names_the_cause(name, tmp_path):
    cell = cell_named(name)

    head, _ = head_and_fixes(cell.asked_why(tmp_path, "--no-fixes"))

    assert re.search(cell.fault.cause, head)
    assert not re.search(UNTRUE, head)


@pytest.mark.parametrize("name", [name for name in HAPPENED if name.startswith("pod-security.")])
def test_a_new_host_path_is_blamed_on_the_workload(name, tmp_path):
    cell = cell_named(name)

    head, _ = head_and_fixes(cell.asked_why(tmp_path, "--no-fixes"))

    assert "added the volume logs" in head


def cures_in(fixes, cell):
    pattern = cell.fault.cure.replace("NEIGHBOUR", cell.neighbour)
    return [fix for fix in fixes if re.search(pattern, fix)]


def poor_or_untrue(fixes):
    actions = (fix.partition(" Result ")[0] for fix in fixes)
    poor = [action for action in actions if re.search(POOR, action)]
    return poor + [fix for fix in fixes if re.search(UNTRUE, fix)]


def is_whole(fix, cell):
    """Return whether a fix is for all workloads with the fault."""
    if re.search(LEAVES_SOME, fix):
        return False
    names_all = all(name in fix for name in cell.names) or re.search(COUNTS_THREE, fix)
    return cell.fault.is_shared or bool(names_all)


@pytest.mark.parametrize("name", FORESEEN)
def test_try_has_the_cure_for_all_workloads_and_no_poor_fix(name, tmp_path):
    cell = cell_named(name)

    _, fixes = head_and_fixes(cell.tried(tmp_path))

    assert cures_in(fixes, cell), fixes
    assert any(is_whole(fix, cell) for fix in cures_in(fixes, cell)), fixes
    assert poor_or_untrue(fixes) == []


@pytest.mark.parametrize("name", HAPPENED)
def test_why_has_the_cure_and_no_poor_fix(name, tmp_path):
    cell = cell_named(name)

    _, fixes = head_and_fixes(cell.asked_why(tmp_path))

    assert cures_in(fixes, cell), fixes
    assert poor_or_untrue(fixes) == []
