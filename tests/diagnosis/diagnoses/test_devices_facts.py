"""The remarks on devices have their facts, and name their objects."""

import pytest

from tests.diagnosis.diagnoses.devices_facts import FACTS
from tests.diagnosis.diagnoses.remarked import facts_of


@pytest.mark.parametrize(("case", "name"), FACTS)
def test_remarks_have_the_expected_facts(case: str, name: str) -> None:
    assert facts_of(case, name) == FACTS[case, name]
