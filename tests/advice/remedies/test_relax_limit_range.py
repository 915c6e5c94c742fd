"""The maximum of a LimitRange is raised, if it is newer than the amounts that it refuses."""

from tests.advice.cards import applied, in_why_and_try, of_release, why
from tests.advice.objects import limit_range, with_container
from tests.replay.simulate.clusters import deployment, node

BOUNDS = limit_range(max={"cpu": "1"})


def web(cpu, *nodes):
    amounts = {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}
    return with_container(deployment("web", cpu, *nodes), resources=amounts)


def test_maximum_is_raised_to_what_a_running_pod_has():
    *stored, _refused = web("2", "n1", "")

    fix = why([node("n1", "9"), BOUNDS, *stored]).fix("raise-limit-range")

    assert fix.action == "Raise the maximum cpu of LimitRange sizes from 1 to 2"
    assert "kubectl patch limitrange/sizes" in fix.text


def test_maximum_of_a_new_limit_range_is_raised():
    fix = applied([node("n1", "9"), *web("2", "n1")], BOUNDS).shown[0]

    assert fix.action == "Raise the maximum cpu of LimitRange sizes from 1 to 2"
    assert fix.is_complete


@in_why_and_try
def test_maximum_that_came_before_the_amounts_stays(command):
    others = [node("n1", "9"), BOUNDS]

    card = of_release(command, others, web("1", "n1"), web("2", ""), is_refused=True)

    assert card.detail("raise-limit-range").rule == "limit-came-first"
    assert "raise-limit-range" not in card.offered
