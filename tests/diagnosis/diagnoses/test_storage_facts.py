"""The remarks on claims and volumes have their facts, and name their objects."""

import pytest

from tests.builders import node
from tests.diagnosis.diagnoses.remarked import facts_of, texts, wanted
from tests.diagnosis.diagnoses.storage_facts import FACTS
from tests.storage_builders import claim


@pytest.mark.parametrize(("case", "name"), FACTS)
def test_remarks_have_the_expected_facts(case: str, name: str) -> None:
    assert facts_of(case, name) == FACTS[case, name]


def test_claim_with_a_volume_name_gets_no_storage_class_remark() -> None:
    waiting = claim("data", "", spec={"volumeName": "v"})
    spec = {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]}

    assert texts(node("a"), waiting, wanted(spec=spec)) == []
