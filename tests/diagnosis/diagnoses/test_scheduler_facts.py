"""The remarks on gates and schedulers have their facts, and name their objects."""

from typing import Any

import pytest

from kschedx.model.api.meta import Object
from tests.builders import node
from tests.diagnosis.diagnoses.remarked import facts_of, texts, wanted
from tests.diagnosis.diagnoses.scheduler_facts import FACTS

RECORDED = "0/2 nodes are available: 2 Insufficient cpu."


def unschedulable(message: str) -> dict[str, Any]:
    return {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}


MESSAGES = {
    "a recorded message that no longer holds": (
        (node("a"), node("b"), wanted(status=unschedulable(RECORDED))),
        [
            (
                "view-may-differ",
                "the pod may still be in the scheduler's queue, waiting for an event or its next "
                "attempt; the API does not show the queue",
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
