"""A rule that excludes every node by itself is the cause, whichever filter is checked first."""

import pytest

from tests.advice.objects import apart_from, tainted_node
from tests.questions import ask_about
from tests.replay.simulate.clusters import deployment, node, spread_over_nodes
from tests.screens import flat

TYPE = "node.kubernetes.io/instance-type"
BY_TYPE = f"its anti-affinity allows one replica per {TYPE} domain"


def answer(folder, objects):
    return flat(ask_about(folder, objects, "why", "deploy/web").out)


def nodes(*types):
    return [node(f"n{number}", labels={TYPE: name}) for number, name in enumerate(types, 1)]


def both_rules(*placed):
    rules = spread_over_nodes("web") | {"affinity": apart_from("web", TYPE)}
    return deployment("web", "100m", *placed, **rules)


@pytest.mark.parametrize(
    "objects",
    [
        [*nodes("m5", "m5", "m5"), *both_rules("n1", "")],
        [*nodes("m5", "c5", "m5", "c5"), *both_rules("n1", "n2", "")],
    ],
)
def test_anti_affinity_on_every_node_is_named_and_not_the_spread_on_some(tmp_path, objects):
    text = answer(tmp_path, objects)

    assert f"1 Pending pod: {BY_TYPE}" in text
    assert "make the anti-affinity preferred" in text.lower()
    assert "too uneven" not in text


def test_anti_affinity_that_spares_a_node_is_not_the_only_cause(tmp_path):
    full = deployment("other", "4", "n3")

    text = answer(tmp_path, [*nodes("m5", "m5", "c5"), *both_rules("n1", ""), *full])

    assert BY_TYPE not in text
    assert "too little free cpu" in text


def test_taint_on_every_node_is_named_and_not_one_that_comes_first_on_some(tmp_path):
    hosts = [tainted_node(name, "everywhere") for name in ("n1", "n2", "n3")]
    for host in hosts[:2]:
        host["spec"]["taints"].insert(0, {"key": "here", "effect": "NoSchedule"})

    text = answer(tmp_path, [*hosts, *deployment("web", "100m", "")])

    first_sentence = text.partition(". ")[0]
    assert "everywhere" in first_sentence
    assert "here" not in first_sentence.split()


@pytest.mark.parametrize(
    ("other_type", "opening"),
    [("m5", "its anti-affinity to app=db"), ("c5", "the only node that it selects has the taint")],
)
def test_anti_affinity_on_every_node_comes_before_a_selector_with_a_taint(
    tmp_path, other_type, opening
):
    selected = tainted_node("n1", "team")
    selected["metadata"]["labels"] |= {TYPE: "m5", "pool": "a"}
    others = node("n2", labels={TYPE: "m5"}), node("n3", labels={TYPE: other_type})
    web = deployment("web", "100m", "", affinity=apart_from("db", TYPE), nodeSelector={"pool": "a"})

    text = answer(tmp_path, [selected, *others, *deployment("db", "100m", "n2"), *web])

    assert f"1 Pending pod: {opening}" in text
    assert "taint team" in text.partition(". ")[0]
