"""A partition that holds a rollout names the pods that it keeps, and a simulated fix lowers it."""

from tests.advice.cards import answer_of, asked, output_of, tried
from tests.replay.simulate.clusters import budget, node, pod, stateful_set
from tests.screens import Screen, flat

NODES = [node("n1"), node("n2"), node("n3")]
STRATEGY = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}}
DB = stateful_set("db", "1", "n1", "n2", "n3", workload_spec=STRATEGY)
UPGRADE = ("simulate-upgrade", "sts/db", "--image", "app:2")
LARGER = (*UPGRADE, "--requests", "cpu=2")


def pinned_db(**more):
    """Return a set whose pods cannot leave their nodes, as with local volumes."""
    term = {
        "labelSelector": {"matchLabels": {"app": "db"}},
        "topologyKey": "kubernetes.io/hostname",
    }
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return stateful_set("db", "1", "n1", "n2", "n3", workload_spec=STRATEGY, affinity=apart, **more)


def test_card_names_the_pods_that_stay_and_guesses_no_purpose():
    answer = answer_of([*NODES, *DB], *UPGRADE)

    assert answer.code == 0
    assert "Pods db-0 and db-1 keep the old revision, with image app:1." in flat(answer.out)
    assert "purpose" not in answer.out
    assert "Harm" not in Screen.of(answer.out).rows


def test_partition_is_lowered_after_the_change():
    (fix,) = Screen.of(output_of([*NODES, *DB], *UPGRADE)).fixes

    assert fix.rows["Result"] == "the rollout completes (simulated)"
    assert [label for label, _ in fix.in_order] == ["Result", "Wait", "Run"]
    assert '"partition":0' in fix.commands[0]


def test_partition_that_the_change_itself_sets_has_a_command_too():
    items = [*NODES, *stateful_set("db", "1", "n1", "n2", "n3")]

    (fix,) = Screen.of(output_of(items, *UPGRADE, "--partition", "2")).fixes

    assert '"partition":0' in fix.commands[0]
    assert "Note" not in fix.rows


def test_try_has_the_same_fix():
    (fix,) = tried([*NODES, *DB], "kubectl set image sts/db c=app:2").shown

    assert fix.is_complete
    assert fix.action.startswith("Lower the partition of StatefulSet db to 0")


def test_partition_option_lets_the_rollout_complete():
    assert output_of([*NODES, *DB], *UPGRADE, "--partition", "0").startswith("OK: ")


def test_partition_is_not_lowered_into_a_deadlock():
    items = [*NODES, *pinned_db(), pod("big", "3", on="n1"), pod("large", "3", on="n2")]

    screen = Screen.of(output_of(items, *LARGER))

    assert screen.rows["Then"].startswith("with partition 0, the rollout would get stuck")
    assert not any(fix.is_complete for fix in asked(items, *LARGER).shown)


def test_lower_partition_does_not_hide_an_eviction():
    items = [*NODES, *pinned_db(), pod("big", "3", on="n1", priority=-1)]

    screen = Screen.of(output_of(items, *LARGER))

    said = [screen.do_not, *(fix.rows.get("Harm", "") for fix in screen.fixes)]
    assert any("big" in text for text in said)
    assert all("big" in fix.rows["Harm"] for fix in screen.fixes)


def test_partition_keeps_its_fix_and_its_mention_beside_a_broken_budget():
    items = [*NODES, *DB, budget("db", "db", minAvailable=3)]

    screen = Screen.of(output_of(items, *UPGRADE))

    assert screen.verdict.startswith("Caution: StatefulSet default/db would be below its budget")
    (fix,) = screen.fixes
    assert '"partition":0' in fix.commands[0]
    assert "the same drop in Ready pods" in fix.rows["Harm"]
    assert "partition 2" in flat(output_of(items, "simulate-upgrade", "--all"))
