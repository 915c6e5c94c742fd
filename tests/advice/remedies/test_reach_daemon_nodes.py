"""A DaemonSet whose template excludes every node gets simulated fixes, before and after."""

import pytest

from tests.advice.cards import in_why_and_try, of_cell, why
from tests.replay.simulate.clusters import daemon_set, node

TAINT = {"key": "dedicated", "value": "apps", "effect": "NoSchedule"}


def card_for(nodes, **spec):
    (agent,) = daemon_set("agent", "100m")
    agent["spec"]["template"]["spec"] |= spec
    return why([*nodes, agent], "ds/agent")


def in_pool(name, pool, *taints, cpu="4"):
    return node(name, cpu, labels={"pool": pool}) | {"spec": {"taints": list(taints)}}


@in_why_and_try
@pytest.mark.parametrize(
    ("cell", "codes"),
    [
        ("selector-typo.daemonset", "correct-node-label"),
        ("lost-toleration.daemonset", "add-toleration"),
    ],
)
def test_release_that_loses_all_nodes_is_corrected(command, cell, codes):
    first = of_cell(command, cell).shown[0]

    assert (first.codes, first.is_complete) == (codes, True)


def test_no_node_gets_a_misspelt_label():
    card = card_for([in_pool("n1", "apps"), in_pool("n2", "apps")], nodeSelector={"pool": "app"})

    assert [fix.codes for fix in card.fixes] == ["correct-node-label"]
    assert "both missing pods are created and scheduled (simulated)" in card.fixes[0].text


def test_label_that_replaces_another_says_who_loses_the_node():
    card = card_for([in_pool("n1", "services")], nodeSelector={"pool": "apps"})

    assert "new pods that select pool=services cannot use it" in card.fix("label-node").text


def test_node_affinity_is_corrected_like_a_selector():
    term = {"matchExpressions": [{"key": "pool", "operator": "In", "values": ["app"]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}

    card = card_for([in_pool("n1", "apps")], affinity={"nodeAffinity": required})

    assert card.fix("correct-node-label").is_complete


def test_selector_and_taint_get_one_fix():
    card = card_for([in_pool("n1", "apps", TAINT)], nodeSelector={"pool": "app"})

    assert card.fix("correct-node-label+add-toleration").is_complete


def test_correction_does_not_promise_a_node_that_is_too_small():
    card = card_for([in_pool("n1", "apps", cpu="50m")], nodeSelector={"pool": "app"})

    fix = card.fix("correct-node-label")
    assert not fix.is_complete
    assert "fits no node" in fix.text


def test_rollback_is_no_fix_if_the_earlier_revision_selects_no_node_either():
    assert "undo-rollout" not in of_cell("why", "renamed-pool.daemonset").mentioned
