"""A typo is corrected, and not accommodated, even if another obstacle comes first."""

from tests.advice.cards import why
from tests.replay.simulate.clusters import deployment, node


def test_wrong_unit_behind_a_missing_class_gets_no_huge_node():
    web, *others = deployment("web", "500", priorityClassName="high")
    web["spec"]["replicas"] = 1

    card = why([node("a"), node("b"), web, *others])

    assert card.shown[0].action.endswith("from 500 to 500m")
    assert not any("add-node" in fix.codes for fix in card.shown)
