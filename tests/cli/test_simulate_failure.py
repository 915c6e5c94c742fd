"""`simulate-failure`, `--each` and `max`: the questions about a cluster's reserves."""

import json

import pytest

from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node, stateful_set
from tests.screens import Screen, flat

ZONE = "topology.kubernetes.io/zone"
NODES = [node(f"{zone}{n}", labels={ZONE: zone}) for zone in "abc" for n in (1, 2)]


@pytest.fixture
def written(tmp_path):
    def write(*items):
        (file := tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
        return "-f", str(file), "--complete"

    return write


def answered(*arguments):
    code, out, err = ask(*arguments)
    assert form_faults(out) == [], err
    return code, Screen.of(out)


def test_pod_of_a_stateful_set_stays_stuck_until_somebody_steps_in(written):
    cluster = written(*NODES, *stateful_set("db", "1", "a1"), *deployment("web", "1", "a1", "b1"))

    code, stuck = answered("simulate-failure", "a1", *cluster)
    freed = answered("simulate-failure", "a1", "--out-of-service", *cluster)

    assert code == 1
    assert stuck.verdict == (
        "Unsafe: StatefulSet default/db would end with no Ready pod. "
        "Pod default/db-0 is deleted, but the kubelet of a1 does not respond."
    )
    assert "--out-of-service" in stuck.rows["Note"]
    assert freed[0] == 0
    assert freed[1].verdict.startswith("Unsafe: StatefulSet default/db would have no Ready pod for")


def test_lost_zone_breaks_a_budget_and_new_nodes_name_their_zone(written):
    web = deployment("web", "3", *(each["metadata"]["name"] for each in NODES))
    cluster = written(*NODES, *web, budget("web", "web", minAvailable=5))

    code, screen = answered("simulate-failure", "-l", f"{ZONE}=b", *cluster)

    assert code == 1
    assert screen.verdict == (
        "Unsafe: Deployment default/web would end with 4 of 6 pods Ready, below its budget. "
        "Its new pod stays Pending: b1 and b2 are unreachable, and no other node has room."
    )
    assert screen.table["default/web"].startswith("6 4 4")
    (nodes,) = (fix.action for fix in screen.fixes if "nodes like" in fix.action)
    assert nodes.endswith("in zone a")


def test_each_value_of_a_label_ends_as_it_does_alone(written):
    cluster = written(*NODES, *stateful_set("db", "1", "b1", "b2"), *deployment("web", "1", "a1"))

    code, out, _ = ask("simulate-failure", "--each", ZONE, *cluster, "-o", "json")

    cases = json.loads(out)["cases"]
    assert code == 1
    assert [(case["name"], case["outcome"]) for case in cases] == [
        ("b", "fails"),
        ("a", "survives"),
        ("c", "survives"),
    ]
    for case in cases:
        alone = ask("simulate-failure", "-l", f"{ZONE}={case['name']}", *cluster, "-o", "json")
        assert json.loads(alone.out)["effects"] == case["effects"]


def test_nodes_that_cannot_be_drained_are_grouped_by_cause(written):
    web = deployment("web", "1", "a1", "b1")
    cluster = written(*NODES, *web, budget("web", "web", minAvailable=2))

    code, out, _ = ask("simulate-drain", "--each", *cluster)

    assert code == 1
    assert flat(out).startswith(
        "Stuck: 2 of 6 nodes cannot be drained, for 1 reason. blocks Deployment default/web "
        "would block the drain of a1 or b1 Why PodDisruptionBudget default/web"
    )


@pytest.mark.parametrize(
    ("arguments", "code", "said"),
    [
        ("simulate-failure node-1 -l a=b", 2, "not both"),
        ("simulate-failure node-9", 3, "did you mean"),
        ("simulate-failure --each zone", 3, f"did you mean {ZONE}"),
        ("simulate-drain --each --fix 1", 2, "cannot be used with --each"),
        ("simulate-upgrade deploy/ledger --replicas most", 2, "or max"),
        ("simulate-upgrade deploy/ledger --replicas max --requests cpu=max", 2, "only one figure"),
    ],
)
def test_wrong_question_gets_one_sentence(arguments, code, said):
    answer = ask(*arguments.split(), "-f", "example:shop")

    assert (answer.code, answer.out) == (code, "")
    assert said in answer.err


@pytest.mark.parametrize(
    ("option", "harmless", "completing"),
    [
        ("--replicas={}", "5", "8"),
        ("--requests=cpu={}", "3", "4"),
        ("--requests=memory={}", "16Gi", "16Gi"),
    ],
)
def test_most_was_simulated_and_one_step_more_fails(written, option, harmless, completing):
    high = {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": 9,
    }
    web = deployment("web", "1", "a1", priority=9, priorityClassName="high")
    low = deployment("low", "3", "a2")
    question = (
        "simulate-upgrade",
        "deploy/web",
        *written(*NODES[:2], high, *web, *low),
        "-o",
        "json",
    )

    report = json.loads(ask(*question, option.format("max")).out)

    def simulated(limit, figure):
        found = json.loads(ask(*question, "--no-fixes", option.format(report[limit][figure])).out)
        return found["outcome"], any(each["disruptions"] for each in found["effects"])

    assert (report["harmless"]["most"], report["completing"]["most"]) == (harmless, completing)
    assert simulated("harmless", "most") == ("completes", False) != simulated("harmless", "failing")
    assert (
        simulated("completing", "most")[0] == "completes" != simulated("completing", "failing")[0]
    )


def test_most_names_the_limit_that_ends_it():
    code, screen = answered(
        "simulate-upgrade", "deploy/orders", "--replicas=max", "-f", "example:shop"
    )

    assert code == 0
    assert "ResourceQuota compute is full" in screen.rows["Why"]
    assert screen.rows["Quota"].startswith(screen.rows["Why"].partition(", ")[0])


def test_most_names_the_harm_that_its_figure_does(written):
    cluster = written(
        *NODES[:2], *deployment("web", "1", "a1", priority=9), *deployment("low", "3", "a2")
    )

    _, screen = answered("simulate-upgrade", "deploy/web", "--replicas=max", *cluster)

    assert screen.rows["Harm"].startswith("with 8 replicas, Deployment default/low would end")
