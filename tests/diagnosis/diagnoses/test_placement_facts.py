"""The remarks on labels, taints and other pods have their facts, and name their objects."""

from typing import Any

import pytest

from kschedx.model.api.meta import Object
from tests.builders import node, pod
from tests.diagnosis.diagnoses.placement_facts import FACTS, HOST
from tests.diagnosis.diagnoses.remarked import facts_of, texts, wanted

SPREAD = {
    "topologySpreadConstraints": [
        {
            "maxSkew": 1,
            "topologyKey": HOST,
            "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": {"matchLabels": {"app": "web"}},
        }
    ]
}
WEB = {"app": "web"}


def unschedulable(message: str) -> dict[str, Any]:
    return {"conditions": [{"type": "PodScheduled", "status": "False", "message": message}]}


MESSAGES = {
    "a key that is nearly there": (
        (node("a", labels={"disktype": "ssd"}), wanted(spec={"nodeSelector": {"disktyp": "ssd"}})),
        [("label-key-unknown", "no node has label disktyp, but a has disktype")],
    ),
    "the minimum is held by a cordoned node": (
        (
            node("a"),
            node("b", unschedulable=True),
            pod("x", labels=WEB, node="a"),
            wanted(labels=WEB, spec=SPREAD),
        ),
        [
            (
                "minimum-held-by-closed-node",
                "b cannot take the pod (cordoned) but counts as the domain with the fewest "
                "matching pods (0), so no domain may have more than 1; "
                "it lacks taint node.kubernetes.io/unschedulable, so nodeTaintsPolicy cannot "
                "exclude it; this ends once the node is uncordoned or deleted",
            ),
            ("spread-counts", "matching pods by kubernetes.io/hostname: a 1, b 0"),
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
