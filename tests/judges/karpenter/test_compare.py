"""What the comparison lets pass, and what it doesn't."""

import copy
from typing import Final

import pytest

from tests.judges.karpenter.compare import differences, reports
from tests.judges.kube_scheduler.compare import Object

TEXT: Final = "key zone, zone In [a] not in hostname-placeholder-{}, hostname-placeholder-{}{}"
NODE: Final[Object] = {
    "nodePool": "default",
    "pods": ["default/p"],
    "instanceTypes": ["m5.large"],
    "price": 0.1,
    "requirements": {"zone": ["In a"]},
    "requests": {"cpu": "1", "memory": "1Gi"},
}
OTHER: Final[Object] = NODE | {"pods": ["default/q"]}
TAINT: Final[Object] = {"nodePool": "default", "kind": "taint", "texts": ["no"]}
OUTCOME: Final[Object] = {
    "existing": {"n0": ["default/r"]},
    "new": [NODE, OTHER],
    "errors": {
        "default/x": {
            "text": TEXT.format("0003", "0007", ' (typo of "a"?)'),
            "kind": "taint",
            "nodePools": [TAINT],
        }
    },
}
IN_ZONE_B: Final[Object] = OUTCOME | {"new": [NODE | {"requirements": {"zone": ["In b"]}}, OTHER]}
VERDICT: Final[Object] = {"id": "c", "nodePools": ["default"], "outcomes": [OUTCOME, IN_ZONE_B]}


def _with_text(text: str) -> Object:
    changed = copy.deepcopy(OUTCOME)
    changed["errors"]["default/x"]["text"] = text
    return changed


SAME: Final[dict[str, Object]] = {
    "the other outcome": IN_ZONE_B,
    "nodes in another order": OUTCOME | {"new": [OTHER, NODE]},
    "requests written otherwise": OUTCOME
    | {"new": [NODE | {"requests": {"cpu": "1000m", "memory": "1024Mi"}}, OTHER]},
    "no relaxation, said aloud": OUTCOME | {"relaxed": {}},
    "another hint, other numbers": _with_text(TEXT.format("0001", "0002", ' (typo of "b"?)')),
}
DIFFERENT: Final[dict[str, tuple[Object, str]]] = {
    "a pod elsewhere": (OUTCOME | {"existing": {"n1": ["default/r"]}}, "existing"),
    "a node less": (OUTCOME | {"new": [NODE]}, "new"),
    "a price": (OUTCOME | {"new": [NODE | {"price": 0.2}, OTHER]}, "new"),
    "a request": (OUTCOME | {"new": [NODE | {"requests": {"cpu": "1"}}, OTHER]}, "new"),
    "numbers the other way round": (
        _with_text(TEXT.format("0007", "0003", ' (typo of "a"?)')),
        "errors",
    ),
    "no hint": (_with_text(TEXT.format("0003", "0007", "")), "errors"),
    "an error less": (OUTCOME | {"errors": {}}, "errors"),
    "a preference given up": (OUTCOME | {"relaxed": {"default/p": {"spread": 1}}}, "relaxed"),
}


@pytest.mark.parametrize("outcome", SAME.values(), ids=SAME)
def test_equivalent_verdicts_have_no_differences(outcome: Object) -> None:
    assert list(differences(VERDICT, VERDICT | {"outcomes": [outcome]})) == []


@pytest.mark.parametrize(("outcome", "field"), DIFFERENT.values(), ids=DIFFERENT)
def test_changed_field_is_reported_as_a_difference(outcome: Object, field: str) -> None:
    found = differences(VERDICT, VERDICT | {"outcomes": [outcome]})

    assert [name for name, _, _ in found] == [field]


def test_fields_common_to_all_runs_are_compared() -> None:
    got = {"id": "c", "nodePools": ["spot"], "rejected": {"default/y": "no"}, "outcomes": [OUTCOME]}

    assert [name for name, _, _ in differences(VERDICT, got)] == ["nodePools", "rejected"]


def test_a_case_without_a_verdict_differs() -> None:
    assert reports([VERDICT], []) == ["--- c\n  error\n    want None\n    got  no verdict"]
