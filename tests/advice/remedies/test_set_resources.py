"""Containers get the requests or limits that a LimitRange or a quota demands."""

import pytest

from tests.advice.cards import in_why_and_try, of_new_workload
from tests.advice.objects import limit_range, quota, with_container
from tests.replay.simulate.clusters import deployment, node


def of_refused(command, rule, **resources):
    web = with_container(deployment("web", "1", ""), resources=resources)
    return of_new_workload(command, [node("n1", "9"), rule], web, is_refused=True)


@in_why_and_try
def test_limit_is_set_to_the_maximum_of_the_limit_range(command):
    bounds = limit_range(max={"cpu": "1"})

    card = of_refused(command, bounds, requests={"cpu": "2"}, limits={"cpu": "3"})

    assert card.shown[0].action.startswith("Set limits.cpu to 1")
    assert not any("so that the LimitRange allows them" in fix.action for fix in card.shown)


@in_why_and_try
def test_limit_that_a_quota_requires_covers_the_request(command):
    card = of_refused(command, quota({"limits.cpu": "8"}), requests={"cpu": "2"})

    assert card.fix("set-resources").action.startswith("Set limits.cpu to 2")


@pytest.mark.parametrize(
    ("bound", "expected"),
    [("default", ["set-resources", "lower-request"]), ("max", ["lower-request"])],
)
def test_higher_limit_is_offered_only_if_the_limit_range_allows_it(bound, expected):
    bounds = limit_range(**{"default": {"cpu": "1"}, bound: {"cpu": "1"}})

    card = of_refused("why", bounds, requests={"cpu": "2"})

    assert [fix.codes for fix in card.shown] == expected
