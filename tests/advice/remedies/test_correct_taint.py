"""A misspelt taint is corrected on its nodes."""

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import tainted_node
from tests.replay.simulate.clusters import deployment

TOLERATES_GPU = {"tolerations": [{"key": "nvidia.com/gpu", "operator": "Exists"}]}


@in_why_and_try
def test_taint_that_is_almost_a_tolerated_one_is_corrected(command):
    web = deployment("web", "1", "", **TOLERATES_GPU)

    card = of_new_workload(command, [tainted_node("n1", "nvidia.com/gup")], web)

    command_line = "kubectl taint nodes n1 nvidia.com/gpu:NoSchedule nvidia.com/gup:NoSchedule-"
    assert command_line in card.fix("correct-taint").text


def test_taint_that_resembles_no_toleration_is_left_alone():
    card = why([tainted_node("n1", "team"), *deployment("web", "1", "", **TOLERATES_GPU)])

    assert card.shown
    assert "correct-taint" not in card.mentioned


def test_taint_is_corrected_together_with_another_cause():
    web = deployment("web", "1", "", nodeSelector={"disk": "ssd"}, **TOLERATES_GPU)

    card = why([tainted_node("n1", "nvidia.com/gup"), *web])

    assert card.fix("correct-taint+label-node").is_complete
