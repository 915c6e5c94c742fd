"""The edits of several remedies are combined, until one node takes the pod."""

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import cordoned_node, tainted_node
from tests.replay.simulate.clusters import deployment


@in_why_and_try
def test_all_causes_on_one_node_are_one_fix(command):
    closed = tainted_node("n1", "team")
    closed["spec"]["unschedulable"] = True

    card = of_new_workload(command, [closed], deployment("web", "1", ""))

    assert card.fix("uncordon+add-toleration").is_complete
    assert {"uncordon", "add-toleration"}.isdisjoint(fix.codes for fix in card.fixes)


def test_node_with_two_causes_is_left_alone_if_one_edit_opens_another():
    closed = tainted_node("n1", "team")
    closed["spec"]["unschedulable"] = True

    card = why([closed, cordoned_node("n2"), *deployment("web", "1", "")])

    assert card.shown[0].action.startswith("Uncordon n2")
    assert "add-toleration" not in card.offered
