"""The numbers in the sentences of fixes."""

import pytest

from kschedx.base.words import join_best_node_names
from tests.diagnosis.custom_kinds import explained, said
from tests.lines import fix_result
from tests.replay.simulate.clusters import node, pod


def test_count_of_fitting_nodes_includes_those_with_a_lower_score() -> None:
    nodes = [node(f"n{number}") for number in range(6)]

    answer = explained([pod("big", "3", on="n5"), pod("new", "1")], *nodes, nodeSelector={"a": "b"})

    (dropped,) = (fix for fix in answer.fixes.items if fix.codes == ("drop-node-selector",))
    assert dropped.trial.best_nodes == ("n0", "n1", "n2", "n3", "n4")
    assert "n0, n1 or 4 more" in fix_result(dropped)


def test_count_is_a_minimum_if_only_the_best_nodes_are_known() -> None:
    assert join_best_node_names(list("abcde")) == "a, b or at least 3 other nodes"
    assert join_best_node_names(list("ab")) == "a or b"


@pytest.mark.parametrize(("capacity", "shown"), [("1500m", "1500m"), ("4", "4"), ("", "2")])
def test_size_of_a_new_node_is_the_capacity_of_its_model(capacity: str, shown: str) -> None:
    model = node("n1", "1500m")
    model["status"]["capacity"] = {"cpu": capacity} if capacity else {}

    answer = explained([pod("old", "1", on="n1"), pod("new", "1")], model)

    assert f"Add a node like n1 ({shown} cpu, " in said(answer)
