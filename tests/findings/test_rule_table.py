"""Every rule is in the table, has a test, and has its row in docs/ci.md.

To write the rows anew: `python -m tests.findings.test_rule_table`.
"""

import importlib
import re
from pathlib import Path
from typing import Final

import pytest

from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.findings.rules import RULE_BY_CODE, RULE_OF_TOPIC, RULES

PAGE: Final = Path(__file__).parents[2] / "docs" / "ci.md"
START: Final = "<!-- `make generated` writes this table -->\n"
END: Final = "<!-- end of the table -->\n"


def module_name(code: str) -> str:
    return code.replace("-", "_")


def with_current_table(page: str) -> str:
    rows = "".join(f"| `{r.code}` | {r.severity} | {r.description} |\n" for r in RULES)
    before, rest = page.split(START)
    return (
        f"{before}{START}| rule | level | finding |\n|---|---|---|\n{rows}{END}{rest.split(END)[1]}"
    )


def test_every_topic_has_a_rule() -> None:
    assert RULE_OF_TOPIC.keys() == {*RiskTopic, None}


@pytest.mark.parametrize("code", RULE_BY_CODE)
def test_code_is_in_kebab_case(code: str) -> None:
    assert re.fullmatch("[a-z]+(-[a-z]+)*", code)


@pytest.mark.parametrize("code", RULE_BY_CODE)
def test_rule_has_a_case_that_triggers_it(code: str) -> None:
    """A case ends with its expected findings, each of which begins with the rule's code."""
    cases = importlib.import_module(f"tests.findings.rules.cases.{module_name(code)}").CASES
    tests = Path(__file__).parent / "rules" / f"test_{module_name(code)}.py"

    assert "def test_findings(" in tests.read_text()
    assert code in {finding[0] for *_, expected in cases.values() for finding in expected}


def test_table_in_the_docs_is_current() -> None:
    page = PAGE.read_text(encoding="utf-8")

    assert page == with_current_table(page), "run `make generated`"


if __name__ == "__main__":
    PAGE.write_text(with_current_table(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
