"""A stuck drain gets the fix that removes its cause, and that suits its script and workloads."""

import pytest

from tests.advice.cards import asked, output_of, tried
from tests.advice.objects import operated
from tests.replay.simulate.clusters import budget, deployment, node, pod
from tests.screens import flat

HOSTNAME = "kubernetes.io/hostname"
NODES = [node("n1"), node("n2")]
WEB = [*deployment("web", "1", "n1", "n1"), budget("web", "web", minAvailable=1)]
DRAIN = "simulate-drain", "n1", "--force"


def ci_pods(restart_policy="Never", owner=None, limit=0):
    build = pod("build", "1", on="n1", owner=owner, restartPolicy=restart_policy)
    # For an unknown owner, the budget's own status counts.
    status = {"disruptionsAllowed": 0, "currentHealthy": 1}
    return [build, budget("ci", "build", maxUnavailable=limit) | {"status": status}]


@pytest.mark.parametrize("owner", [None, ("Workflow", "nightly")])
def test_first_fix_waits_for_pods_that_run_to_completion(owner):
    items = [*NODES, *ci_pods(owner=owner)]

    first = asked(items, *DRAIN).shown[0]

    assert first.kind == "wait"
    assert "kubectl cordon n1" in first.text
    assert "waits at least until the pod has finished" in flat(output_of(items, *DRAIN))


@pytest.mark.parametrize(
    "pods", [ci_pods("Always"), ci_pods(owner=("VirtualMachineInstance", "vm"))]
)
def test_waiting_is_no_fix_for_pods_that_keep_running(pods):
    assert "wait" not in {fix.kind for fix in asked([*NODES, *pods], *DRAIN).fixes}


def test_waiting_does_not_come_first_if_another_budget_blocks_too():
    web = [*deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)]

    card = asked([*NODES, *ci_pods(), *web], *DRAIN)

    assert card.shown[0].is_complete
    assert all("not enough" in fix.text for fix in card.fixes if fix.kind == "wait")


def test_upgrade_by_hand_keeps_its_other_nodes_open_while_it_waits():
    nodes = [node(name, labels={"pool": "a"}) for name in ("n1", "n2")]
    items = [*nodes, *ci_pods(owner=("Workflow", "nightly"))]

    first = asked(items, "simulate-upgrade", "--nodes", "pool=a").shown[0]

    assert first.action.startswith("Cordon n1, and wait")


@pytest.mark.parametrize("command", [DRAIN, ("check", "--all")])
@pytest.mark.parametrize(("limit", "is_count_decisive"), [(0, False), (1, True)])
def test_missing_count_is_the_reason_only_if_a_count_would_help(command, limit, is_count_decisive):
    screen = flat(output_of([*NODES, *ci_pods(limit=limit)], *command))

    assert ("ci cannot count its pods" in screen) is is_count_decisive
    assert ("never allow" in screen) is not is_count_decisive


def test_cordon_in_the_script_is_named_and_left_out():
    script = "kubectl cordon n2\nkubectl drain n1"

    screen = flat(output_of([*NODES, *WEB], "try", "-", script=script))

    assert "n1 and n2 are cordoned" in screen
    assert "1. Leave out the cordon of Node n2" in screen


def test_step_that_does_not_block_the_drain_stays():
    web = [*deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)]

    card = tried([*NODES, node("n3"), *web], "kubectl cordon n2\nkubectl drain n1")

    assert "take-back" not in card.mentioned


def test_drain_of_the_only_node_is_left_out_before_budgets_are_bypassed():
    card = tried([node("n1"), *WEB], "kubectl drain n1\nkubectl uncordon n1")

    assert card.shown[0].action.startswith("Leave the drain out")
    assert any("--disable-eviction" in fix.action for fix in card.shown[1:])


def test_drain_is_not_left_out_if_it_is_the_whole_script():
    card = tried([node("n1"), *WEB], "kubectl drain n1")

    assert not any("Leave" in fix.action for fix in card.fixes)


def test_pending_pod_that_needs_the_drained_node_is_not_the_first_thing_to_repair():
    host = {HOSTNAME: "n1"}
    *api, unready, pending = deployment("api", "3", "n1", "", nodeSelector=host)
    unready["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    items = [*NODES, *api, unready, pending, budget("api", "api", maxUnavailable=1)]

    assert asked(items, *DRAIN).shown[0].is_complete


def single_web(**pod_spec):
    return [*deployment("web", "1", "n1", **pod_spec), budget("web", "web", minAvailable=1)]


@pytest.mark.parametrize("earlier_lines", [[], ["kubectl drain n3"]])
def test_extra_replica_is_counted_from_the_scale_in_the_script(earlier_lines):
    web = [*deployment("web", "1", "n1", "n1", "n1"), budget("web", "web", minAvailable=1)]
    lines = [*earlier_lines, "kubectl scale deploy/web --replicas=1", "kubectl drain n1"]

    fix = tried([*NODES, node("n3"), *web], "\n".join(lines)).fix("scale-up")

    assert "from 1 to 2 replicas" in fix.action
    assert "kubectl cordon n1 && kubectl scale deployment/web -n default --replicas=2" in fix.text
    assert f"right before the drain, since line {len(lines) - 1} changes" in fix.text


def test_fix_may_precede_a_script_that_leaves_its_workload_alone():
    items = [*NODES, *single_web(), *deployment("api", "1", "n2")]

    card = tried(items, "kubectl scale deploy/api --replicas=2\nkubectl drain n1")

    assert "right before the drain" not in card.fix("scale-up").text


SPREAD_WEB = [*deployment("web", "1", "n1", "n2"), budget("web", "web", minAvailable=1)]


def test_first_node_is_uncordoned_between_two_drains():
    script = "kubectl drain n1\nkubectl drain n2\nkubectl drain small"

    first = tried([*NODES, node("small", "500m"), *SPREAD_WEB], script).shown[0]

    assert (first.codes, first.is_complete) == ("one-node-at-a-time", True)
    assert "kubectl uncordon n1 && kubectl drain n2" in first.text
    assert "kubectl uncordon n2 && kubectl drain small" in first.text


@pytest.mark.parametrize(
    "script",
    [
        "kubectl drain n1\nkubectl delete node n1\nkubectl drain n2",
        "kubectl drain n1\nkubectl drain n2\nkubectl delete node n1 n2",
        "kubectl drain n1\nkubectl drain n2\nkubectl delete node n1",
    ],
)
def test_node_that_the_script_deletes_is_not_uncordoned(script):
    card = tried([*NODES, *SPREAD_WEB], script)

    assert card.shown[0].codes == "add-node"
    assert "one-node-at-a-time" not in card.mentioned


def required_nodes(section, key, operator, *values):
    term = {section: [{"key": key, "operator": operator, "values": list(values)}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return {"affinity": {"nodeAffinity": required}}


@pytest.mark.parametrize(
    ("rule", "is_pinned"),
    [
        ({"nodeSelector": {HOSTNAME: "n1"}}, True),
        (required_nodes("matchExpressions", HOSTNAME, "In", "n1"), True),
        (required_nodes("matchFields", "metadata.name", "In", "n1"), True),
        (required_nodes("matchExpressions", HOSTNAME, "NotIn", "n2"), False),
        ({"nodeSelector": {"disk": "ssd"}}, False),
    ],
)
def test_no_fix_frees_a_pod_that_names_its_node(rule, is_pinned):
    nodes = [node("n1", labels={"disk": "ssd"}), node("n2")]

    card = asked([*nodes, *single_web(**rule)], *DRAIN)

    frees_pod = card.mentioned & {"drop-node-selector", "drop-node-affinity", "widen-node-affinity"}
    assert bool(frees_pod) is not is_pinned
    assert card.shown[0].is_complete


def test_budget_is_loosened_in_place_of_a_replica_that_an_operator_would_remove():
    web, *others = single_web()

    card = asked([*NODES, operated(web), *others], *DRAIN)

    assert card.shown[0].codes == "allow-one-eviction"
    assert card.detail("scale-up").rule == "replicas-of-operator"


def test_budgets_may_be_bypassed_if_an_operator_owns_both_replicas_and_budget():
    web, *others, guard = single_web()

    card = asked([*NODES, operated(web), *others, operated(guard)], *DRAIN)

    assert "Store main may have no field for the replicas" in card.fix("scale-up").text
    assert "--disable-eviction" in card.shown[-1].action


def test_replica_stays_on_the_card_if_the_operators_field_is_known():
    web, *others = single_web()
    prometheus = operated(web, "monitoring.coreos.com/v1", "Prometheus")

    assert asked([*NODES, prometheus, *others], *DRAIN).shown[0].codes == "scale-up"


@pytest.mark.parametrize(("nodes", "is_offered"), [(NODES[:1], True), (NODES, False)])
def test_bypass_of_budgets_is_on_the_card_only_for_the_only_node(nodes, is_offered):
    card = asked([*nodes, *single_web()], *DRAIN)

    assert any("--disable-eviction" in fix.action for fix in card.shown) is is_offered
