"""A nodeSelector or a node affinity is changed or dropped."""

from tests.advice.cards import in_why_and_try, of_new_workload, tried, why
from tests.advice.objects import REQUIRED
from tests.replay.simulate.clusters import deployment, node


def on_disk(value):
    test = {"key": "disk", "operator": "In", "values": [value]}
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": [test]}]}}}


@in_why_and_try
def test_selector_that_no_node_matches_is_dropped(command):
    web = deployment("web", "1", "", nodeSelector={"disk": "ssd"})

    card = of_new_workload(command, [node("n1")], web)

    assert "disk=ssd" in card.fix("drop-node-selector").action


@in_why_and_try
def test_affinity_also_accepts_the_value_that_a_node_has(command):
    web = deployment("web", "1", "", affinity=on_disk("fast"))

    card = of_new_workload(command, [node("n1", labels={"disk": "standard"})], web)

    assert "disk=standard" in card.fix("widen-node-affinity").action


def test_selector_whose_nodes_are_only_full_stays():
    nodes = node("n1", labels={"disk": "ssd"}), node("n2")
    web = deployment("web", "3", "n1", "", nodeSelector={"disk": "ssd"})

    card = why([*nodes, *web], "deploy/web", "--all-fixes")

    assert "drop-node-selector" in card.mentioned
    assert "drop-node-selector" not in card.offered


def test_workload_accepts_both_values_of_a_label_that_a_command_renames():
    web = deployment("web", "1", "n1", nodeSelector={"pool": "apps"})
    items = [node("n1", labels={"pool": "apps"}), *web]

    first = tried(items, "kubectl label nodes n1 pool=services --overwrite").shown[0]

    assert first.is_complete
    assert "{key: pool, operator: In, values: [apps, services]}" in first.text


def test_selector_gets_the_new_value_of_a_label_that_was_renamed():
    """The running pod proves that its node had the selected value."""
    web = deployment("web", "1", "n1", "", nodeSelector={"pool": "apps"})

    card = why([node("n1", labels={"pool": "services"}), *web])

    assert any(fix.is_complete and "+ pool: services" in fix.text for fix in card.shown)
