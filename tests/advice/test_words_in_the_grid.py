"""No answer about a cell of the grid says something that is false there, or has a poor fix."""

import json
import re

import pytest

from tests.grid.cells import CELLS, card_in, report_for
from tests.grid.faults import FAULTS
from tests.grid.moments import answers_of_why
from tests.recorded.corpus import names_in, recording

UNTRUE = r"webhook or policy|admission adds|not bound|began to enforce"
"""No cell has a webhook, an unbound claim or a new level of Pod Security."""
POOR = (
    r"(?i)partition|turn off hostNetwork"
    r"|^(remove|delete) (Deployment|DaemonSet|StatefulSet) \S+, if"
    r"|next-run"
)
"""Fixes that park the rollout or give up the workload, and the made-up name of a CronJob's Job."""
QUESTIONS = [
    *(("try", name) for name in CELLS if FAULTS[name.partition(".")[0]].is_foreseen),
    *(("why", name) for name in CELLS if not name.startswith(("harmless.", "new-selector."))),
]


@pytest.mark.parametrize(("command", "name"), QUESTIONS)
def test_nothing_is_untrue_and_no_fix_is_poor(command, name):
    report = report_for(command, name)
    card = card_in(report)
    explained = report.get("explanations") or [report.get("workload") or report]

    shown = [report["message"], report.get("rows"), explained[0].get("diagnosis"), card]
    assert not re.search(UNTRUE, json.dumps(shown))
    assert [fix["action"] for fix in card if re.search(POOR, fix["action"])] == []


@pytest.mark.parametrize("name", names_in("moments"))
def test_a_rollout_that_completes_is_never_called_stuck(name):
    if recording("moments", name)["completes"]:
        for number, report in answers_of_why(name, "dump"):
            assert not re.search("will not fix itself|is stuck", json.dumps(report)), number
