"""The remarks on requests, room and preemption have their facts, and name their objects."""

import pytest

from kschedx.model.api.meta import Object
from tests.builders import node, pod
from tests.diagnosis.diagnoses.capacity_facts import FACTS
from tests.diagnosis.diagnoses.remarked import facts_of, texts, wanted

MESSAGES = {
    "nothing": ((node("a", allocatable={"cpu": "500m"}), wanted()), []),
    "room held by a nomination": (
        (
            node("a", allocatable={"cpu": "500m"}),
            wanted(status={"nominatedNodeName": "a"}),
            pod("other"),
        ),
        [
            (
                "room-held-by-nomination",
                "1 cpu on a is reserved for this pod, and not available to default/other",
            )
        ],
    ),
}


@pytest.mark.parametrize(("case", "name"), FACTS)
def test_remarks_have_the_expected_facts(case: str, name: str) -> None:
    assert facts_of(case, name) == FACTS[case, name]


@pytest.mark.parametrize(("objects", "expected"), MESSAGES.values(), ids=MESSAGES)
def test_remarks_have_the_expected_messages(
    objects: tuple[Object, ...], expected: list[tuple[str, str]]
) -> None:
    assert texts(*objects) == expected
