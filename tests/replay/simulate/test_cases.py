"""Public incidents as case folders: the cluster, the question, the codes and facts of the report.

A folder of tests/fixtures/cases with a question.json is asked through the command line.
"""

import json
from collections.abc import Callable

import pytest

from kschedx.output.render.text.page import PIPE_WIDTH
from tests.case_files import FIXTURES, UPGRADE_CASES
from tests.form import form_faults, too_wide
from tests.questions import ask
from tests.screens import Screen, flat


@pytest.mark.parametrize("case", UPGRADE_CASES)
def test_report_of_the_incident_has_its_facts_and_follows_the_form(
    case: str, golden: Callable[[str, str], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(FIXTURES / "cases" / case)  # the answer repeats the command line
    cluster = "-f", "cluster.yaml", "--complete"
    arguments = "simulate-upgrade", *UPGRADE_CASES[case].arguments, *cluster, "-q"

    screen = ask(*arguments)
    document = ask(*arguments, "-o", "json")

    golden(f"../cases/{case}/report.json", document.out)
    report = json.loads(document.out)
    assert screen.code == document.code == int(report["outcome"] in ("deadlock", "at-risk"))
    assert Screen.of(screen.out).verdict == report["message"]
    cause = flat(screen.out.partition("\nWhat to do")[0])
    assert [name for name in UPGRADE_CASES[case].names if name not in cause] == []
    assert form_faults(screen.out) == []
    assert too_wide(screen.out, PIPE_WIDTH) == []
