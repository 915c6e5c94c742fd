"""The limits of the advice for oversized pods, one-computer clusters and pods without a fix."""

import pytest

from kschedx.base.words import join_few_names
from kschedx.output.reports.explanation import Explanation
from tests.builders import node, pod
from tests.diagnosis.diagnoses.answers import advice, answer

MICROK8S = {"microk8s.io/cluster": "true"}
HUGE = pod(requests={"cpu": "32"})
PRESSURE = [{"key": "node.kubernetes.io/disk-pressure", "effect": "NoSchedule"}]


def verbs(found: Explanation) -> list[str]:
    return [text.split()[0] for text in advice(found)]


def test_a_request_that_no_node_can_meet_is_lowered_and_the_price_is_told():
    found = answer(node("a"), node("b"), HUGE)

    assert verbs(found) == ["Lower", "Add"]
    assert "less than half" in advice(found)[0]


def test_a_deep_cut_names_its_harm_if_the_nodes_are_only_full():
    other = pod("other", requests={"cpu": "3"}, node="n1")

    found = answer(node(), other, pod(requests={"cpu": "4"}))

    assert verbs(found) == ["Add", "Lower", "Raise"]
    assert "less than half of its request" in advice(found)[1]


def test_a_lower_request_is_offered_even_if_the_small_nodes_are_full():
    found = answer(node(), pod("other", requests={"cpu": "4"}, node="n1"), HUGE)

    assert "at most 4 cpu" in advice(found)[0]


@pytest.mark.parametrize(
    ("labels", "expected"), [(MICROK8S, ["Lower", "Add", "Give"]), ({}, ["Lower", "Add"])]
)
def test_only_a_cluster_on_one_computer_is_told_to_enlarge_it(labels, expected):
    assert verbs(answer(node(labels=labels), HUGE)) == expected


@pytest.mark.parametrize(("names", "adds"), [("a", False), ("ab", True)])
def test_a_single_microk8s_node_is_repaired_and_gets_no_second_node(names, adds):
    nodes = (node(name, labels=MICROK8S, taints=PRESSURE) for name in names)

    assert ("Add" in verbs(answer(*nodes, pod()))) is adds


def test_a_pod_that_fits_gets_no_step():
    assert answer(node(), pod()).fixes is None


def test_three_names_are_shortened_only_if_they_are_long():
    long = [f"ip-10-0-130-{number}.ec2.internal" for number in (1, 2, 3)]

    assert join_few_names(long) == f"{long[0]} and 2 more"
    assert join_few_names(["wrk-1", "wrk-2", "wrk-3"]) == "wrk-1, wrk-2 and wrk-3"
