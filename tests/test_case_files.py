"""Every case file is read by a test, and so is every key in it."""

import ast
from pathlib import Path

import pytest

from tests import case_files
from tests.case_files import FIXTURES, Documented, ReportCase, read_case
from tests.cases import expected, expected_autoscaler, expected_volcano
from tests.changes.detection.changes import TABLE
from tests.questions import QUESTIONS, REPORTS

TESTS = Path(__file__).parent
READERS = {
    case_files.ReportCase: ("cases/test_reports.py", "questions.py"),
    case_files.AdviceCase: ("cases/test_advice.py",),
    case_files.IncidentCase: ("cases/test_incidents.py", "questions.py"),
    case_files.KueueCase: ("answers/test_admission.py", "questions.py"),
    case_files.UpgradeCase: ("replay/simulate/test_cases.py",),
    case_files.Optimum: ("advice/remedies/test_moves.py",),
    expected.Expected: ("cases/test_cases.py",),
    expected_autoscaler.Expected: ("cases/test_autoscaler.py",),
    expected_volcano.Expected: ("cases/test_volcano.py",),
}
"""The modules that read each kind of case."""
MINIMAL = 'args = ["why"]\ntruth = "Nothing is wrong."\n'


def attributes_read_in(module):
    nodes = ast.walk(ast.parse((TESTS / module).read_text()))
    return {node.attr for node in nodes if isinstance(node, ast.Attribute)}


def folders_in(name):
    return {path.name for path in (FIXTURES / name).iterdir()}


@pytest.mark.parametrize("kind", READERS, ids=lambda kind: f"{kind.__module__}.{kind.__name__}")
def test_every_key_of_a_case_is_read(kind):
    read = set().union(*map(attributes_read_in, READERS[kind]))

    assert set(kind.__annotations__) - read == set()


def test_every_kind_of_case_file_has_readers():
    kinds = {*case_files.CaseFile.__subclasses__(), *Documented.__subclasses__()}

    assert kinds - set(READERS) == {Documented}


@pytest.mark.parametrize(
    ("lines", "error"),
    [
        ('not_fix = ["x"]', "unknown field `not_fix`"),
        ('first = "x"', "Expected `array`"),
        ('first = [""]', "length >= 1"),
        ('known_failures.screen = "x"', "'screen'"),
        ('known_failures.lead = "x"', "states no lead"),
        ('unsolved = "x"\ncodes = ["x"]', "has only patterns"),
    ],
)
def test_key_that_no_test_would_read_is_an_error(lines, error, tmp_path):
    path = tmp_path / "case.toml"
    path.write_text(MINIMAL + lines)

    with pytest.raises(ValueError, match=rf"case\.toml: .*{error}"):
        read_case(path, ReportCase)


def test_every_toml_file_is_a_case():
    cases = (
        case_files.ADVICE_CASES,
        case_files.REPORT_CASES,
        case_files.INCIDENT_CASES,
        case_files.KUEUE_CASES,
    )

    tables = {TABLE, FIXTURES / "stories" / "stories.toml"}

    assert len(set(FIXTURES.rglob("*.toml")) - tables) == sum(map(len, cases))


def test_every_cluster_of_a_report_or_an_incident_is_asked_about():
    files = [*REPORTS.glob("*.yaml"), *FIXTURES.glob("incidents/*.json")]
    words = {word for question in QUESTIONS.values() for word in question}

    assert [path.name for path in files if str(path) not in words] == []


def test_every_case_folder_has_its_expectations():
    assert folders_in("cases") == {*expected.EXPECTED, *case_files.UPGRADE_CASES}
    assert folders_in("kueue") == set(case_files.KUEUE_CASES)
    assert folders_in("autoscaler") == set(expected_autoscaler.EXPECTED)
    assert folders_in("volcano") == set(expected_volcano.EXPECTED)
