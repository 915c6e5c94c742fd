"""Drains of pods with data on their nodes: scratch space, and volumes that cannot move."""

import pytest

from tests.lines import warning_lines
from tests.replay.simulate import operators
from tests.replay.simulate.clusters import Raw, budget, deployment, stateful_set
from tests.replay.simulate.drains import HOST, Parts, answer, pool, with_volumes

NODES = ("n1", "n2", "n3")


def with_empty_dir(items: list[Raw], name: str) -> list[Raw]:
    for item in items:
        if item["kind"] in ("Pod", "StatefulSet"):
            spec = item["spec"] if item["kind"] == "Pod" else item["spec"]["template"]["spec"]
            spec["volumes"] = [*spec.get("volumes", ()), {"name": name, "emptyDir": {}}]
    return items


@pytest.mark.parametrize(
    ("operator", "scratch", "data"),
    [
        ("cloudnative_pg", "scratch-data", "exports"),
        ("zalando", "dshm", "pgdata"),
        ("eck", "elastic-internal-elasticsearch-bin-local", "elasticsearch-data"),
        ("strimzi", "strimzi-tmp", "data-0"),
        ("prometheus", "config-out", "prometheus-x-db"),
        ("rabbitmq", "rabbitmq-plugins", "persistence"),
        ("rabbitmq", "rabbitmq-erlang-cookie", "config-out"),
    ],
)
def test_only_an_operators_own_scratch_space_is_not_lost_data(
    operator: str, scratch: str, data: str
) -> None:
    def is_lost(volume: str) -> bool:
        items = with_empty_dir(getattr(operators, operator)("x", "1", *NODES), volume)
        got = answer([pool("aaa"), items], "simulate-drain n1 --delete-emptydir-data")
        assert got.outcome == "completes"
        assert "emptyDir data" not in got.text  # the flag accepts it, so only --details says it
        return "emptyDir data" in " ".join(warning_lines(got.report))

    assert (is_lost(scratch), is_lost(data)) == (False, True)


@pytest.mark.parametrize("is_injected", [False, True])
def test_empty_dir_that_only_the_pods_have_is_not_lost_data(is_injected: bool) -> None:
    items = deployment("web", "1", "n1", "n2")
    for item in items:
        if item["kind"] == "Pod" or not is_injected:
            spec = item["spec"] if item["kind"] == "Pod" else item["spec"]["template"]["spec"]
            spec["volumes"] = [{"name": "istio-envoy", "emptyDir": {}}]

    got = answer([pool("aaa"), items], "simulate-drain n1 --delete-emptydir-data")

    assert ("emptyDir data" in " ".join(warning_lines(got.report))) != is_injected


def brokers(*nodes: str) -> Parts:
    items = with_volumes(operators.rabbitmq("mq", "1", *nodes), HOST, *nodes)
    return [pool("aaa"), with_empty_dir(items, "rabbitmq-plugins")]


def test_missing_option_is_a_fix_although_a_pod_then_waits_for_its_node() -> None:
    got = answer(brokers(*NODES), "simulate-drain n1")

    assert got.commands == ["kubectl drain n1 --delete-emptydir-data"]
    assert (
        "default/mq-server ends with 2 of 3 pods Ready while n1" in got.screen.fixes[0].rows["Harm"]
    )


def test_missing_option_says_that_the_workload_then_stays_down() -> None:
    got = answer(brokers("n1"), "simulate-drain n1")

    assert got.commands == ["kubectl drain n1 --delete-emptydir-data"]
    assert "default/mq-server ends with no Ready pod while n1" in got.screen.fixes[0].rows["Harm"]


@pytest.mark.parametrize("flag", ["--delete-emptydir-data", ""])
def test_any_budget_that_waits_for_a_drained_node_gets_one_node_at_a_time(flag: str) -> None:
    items = with_empty_dir(with_volumes(stateful_set("db", "1", *NODES), HOST, *NODES), "tmp")
    parts: Parts = [pool("aaa"), items, budget("db", "db", maxUnavailable=1)]
    got = answer(parts, f"simulate-drain n1 n2 {flag}")

    assert got.fixes[0][0] == "one-node-at-a-time"
    assert got.blocks == [
        ("Run", "kubectl drain n1 --delete-emptydir-data"),
        ("Wait", ""),
        ("Run", "kubectl uncordon n1 && kubectl drain n2 --delete-emptydir-data"),
        ("Wait", ""),
        ("Run", "kubectl uncordon n2"),
    ]
