"""Facts without which readers misunderstood a card, each on a small cluster."""

import json
import re

import pytest

from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.autoscaling.rows import scale_up_rows
from kschedx.model.cluster.wording.units import Unit
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import GroupAnswer, Obstacle, ScaleUp
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict
from kschedx.replay.engine.causes.room import InsufficientResource
from tests.harms import fixes_of
from tests.questions import answer_to, ask
from tests.replay.simulate.clusters import Raw, budget, deployment, pod, stateful_set
from tests.replay.simulate.drains import ZONE, answer, pool, with_volumes
from tests.screens import Screen

MI, GI = 1 << 20, 1 << 30
SURGE = {"strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}


def numbers(text: str) -> list[int]:
    return [int(each) for each in re.findall(r"\b\d+\b", text)]


def case(name: str) -> Screen:
    return Screen.of(answer_to(name).out)


def quota(**hard: str) -> Raw:
    metadata = {"name": "team", "namespace": "default", "uid": "team"}
    return {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": metadata,
        "spec": {"hard": hard},
    }


# Amounts


@pytest.mark.parametrize(
    ("amounts", "shown"),
    [
        ((2 * GI, 22016 * MI, 22 * GI), ("2Gi", "21.5Gi", "22Gi")),
        ((768 * MI, 22016 * MI, 22 * GI), ("768Mi", "21.5Gi", "22Gi")),
        ((GI, 3584 * MI, 4 * GI), ("1Gi", "3.5Gi", "4Gi")),
        ((256 * MI, 900 * MI, 1000 * MI), ("256Mi", "900Mi", "1000Mi")),
    ],
)
def test_use_of_a_quota_has_the_unit_of_its_limit(amounts, shown) -> None:
    need, used, hard = amounts
    unit = Unit.of_quota("memory", need, used, hard)

    assert (
        unit.format_request_part(need),
        unit.format_number(used, needed=True),
        unit.format_number(hard),
    ) == shown


def test_small_part_of_a_large_request_is_exact() -> None:
    unit = Unit.of("memory", 18 * GI + 128 * MI, [16 * GI])

    assert (unit.format_request_part(18 * GI), unit.format_request_part(128 * MI)) == (
        "18Gi",
        "128Mi",
    )


def test_users_are_those_of_one_node_and_the_bar_has_a_scale() -> None:
    users = [pod("a", "2", on="n1"), pod("b", "1", on="n1"), pod("c", "4", on="n2")]
    found = answer([pool("aa"), users, pod("new", "2")], "why new")

    assert found.has("Used by", "###", "3 of 4 cpu", "n1", "pod a", "pod b")
    assert "pod c" not in found.screen.rows["Used by"]


def test_of_equally_full_nodes_the_users_are_those_of_other_workloads() -> None:
    rows = Screen.of(ask("why", "deploy/web", "-f", "example:preempted").out).rows

    assert rows["Used by"] == "Job batch/import (3 of 4 cpu on worker-2)"


def test_only_user_of_a_node_has_no_bar() -> None:
    found = answer([pool("a"), pod("a", "3", on="n1"), pod("new", "2")], "why new")

    assert found.has("Used by", "pod a", "3 of 4 cpu")
    assert "#" not in found.text


# Pending pods


def test_fix_by_a_rollout_counts_the_wanted_pods_and_the_drop_of_the_ready_ones() -> None:
    halves = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 2}}}
    web = deployment("web", "1500m", "n1", "n1", "", workload_spec=halves)
    fixes = answer([pool("a"), web], "why deploy/web").screen.fixes
    lower = next(fix for fix in fixes if "1500m" in fix.action)

    assert numbers(lower.rows["Result"]) == [3]
    assert "from 2 to 1" in lower.rows["Harm"]


def test_only_pending_pod_of_a_stateful_set_is_named() -> None:
    parts = [pool("a"), stateful_set("db", "3", "n1", "")]

    for target in ("db-1", "sts/db"):
        assert "db-1" in answer(parts, f"why {target}").screen.verdict


def test_equal_pods_that_are_too_large_get_no_example_but_the_room_of_today() -> None:
    parts = [pool("a"), pod("other", "3", on="n1"), deployment("web", "5", "", "")]
    found = answer(parts, "why deploy/web")

    assert "web-old" not in found.screen.verdict
    assert found.has("Free", "1 cpu")
    assert found.has("Found", "4 cpu allocatable")


def test_fix_says_that_a_container_is_an_init_container() -> None:
    assert (
        "init container migrate" in case("incidents/sidecar-beside-init-container").fixes[1].action
    )


def test_outlook_of_a_running_rollout_counts_the_old_pods_that_serve() -> None:
    assert numbers(case("reports/autoscaler-declines-surge-pod").outlook) == [2]
    assert not numbers(case("reports/scaled-beyond-capacity").outlook)


def test_selected_nodes_with_a_taint_need_a_toleration_or_a_pool_with_the_label() -> None:
    screen = case("reports/selected-nodes-tainted")
    sides = {"Found": ["dedicated=edge", "pool=edge"]}

    assert screen.lacks(["dedicated=edge", "does not tolerate"], sides) == []
    assert "Needs" not in screen.rows
    (only,) = screen.fixes
    assert "dedicated=edge" in only.action
    report = json.loads(answer_to("reports/selected-nodes-tainted", "-o", "json").out)
    (new_pool,) = (fix for fix in fixes_of(report) if fix["rule"] == "correction-works")
    assert "pool=edge" in new_pool["action"]


@pytest.mark.parametrize(("avoided", "has_row"), [("web", False), ("other", True)])
def test_preemption_is_left_out_if_the_own_workload_is_in_the_way(avoided, has_row) -> None:
    term = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": avoided}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    places = ("",) if has_row else ("n1", "")
    web = deployment("web", "1", *places, affinity=apart, priority=9, priorityClassName="high")
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 9}
    high["metadata"] = {"name": "high"}
    others = [pod("other", "1", on="n1", priority=9), pod("outranked", "1", on="n1")]
    found = answer([pool("a"), high, web, *others], "why deploy/web")

    assert ("Preemption" in found.screen.rows) is has_row


# Autoscalers and preemption


def autoscaler_row(*answers: GroupAnswer) -> str:
    (row,) = scale_up_rows(ScaleUpReport(ScaleUp("Cluster Autoscaler", group_answers=answers)))
    return row.text


@pytest.mark.parametrize(
    ("cause", "has", "lacks"),
    [
        (
            PodAntiAffinityConflict(ZONE, "a", "app=web", "shop/web-1", 1),
            "anti-affinity",
            "shop/web-1",
        ),
        (InsufficientResource("cpu", 8100, 330, 7910), "7580m", "7910m"),
    ],
)
def test_reason_against_a_new_node_fits_one_line(cause: Cause, has: str, lacks: str) -> None:
    reason = Why.NEW_NODE_REJECTS.of(reason=Why.CAUSE.of(cause=cause))
    text = autoscaler_row(GroupAnswer("apps", reason))

    assert (has in text, lacks in text, len(text) < 85) == (True, False, True)


def test_all_suitable_pools_at_their_maximum_are_named() -> None:
    def full(name: str, size: int) -> GroupAnswer:
        reason = Why.SKIPPED_BUT_SUITS.of(
            reason=Why.AT_MAXIMUM.of(maximum=size, pool=""), size=size, maximum=size
        )
        return GroupAnswer(name, reason, obstacle=Obstacle.LIMIT)

    other = GroupAnswer("gpu", Reason(Why.OTHER_POOL_SELECTED), is_target_pool=False)
    text = autoscaler_row(full("east", 2), full("west", 5), other)

    assert re.findall("east|west|gpu", text) == ["east", "west"]
    assert numbers(text) == [2, 5]


def test_victims_that_need_a_new_node_name_the_autoscaler() -> None:
    assert (
        "Karpenter" in answer_to("reports/daemon-pod-on-full-karpenter-node").out.split("Harm")[1]
    )


def test_higher_minimum_of_a_pool_has_its_present_size() -> None:
    text = answer_to("reports/instance-never-registers", "--details").out

    assert [4, 2, 5, 1] in [numbers(fix.action) for fix in Screen.of(text).fixes]


@pytest.mark.parametrize("command", ["why", "preempt"])
def test_preemption_names_the_priority_of_its_victims_and_what_to_wait_for(command) -> None:
    low = deployment("low", "3", "n1", priority=100)
    found = answer([pool("a"), low, pod("high", "2", priority=900)], f"{command} high")

    if command == "why":
        assert found.has("Preemption", "priority 100")
    else:
        assert found.screen.victims == {"default/low-old-0": "100 n1 stays Pending; its only pod"}
    assert "preemption" in found.screen.fixes[0].action


# Simulations


def test_missed_deadline_is_in_the_verdict_with_the_duration() -> None:
    slow = {**SURGE, "progressDeadlineSeconds": 20, "minReadySeconds": 15}
    web = deployment("web", "1", "n1", "n1", workload_spec=slow)
    found = answer([pool("a"), web, quota(pods="3")], "simulate-upgrade deploy/web")

    assert (found.outcome, found.screen.verdict[:8]) == ("completes", "Caution:")
    assert re.search(r"about \d+m.*deadline of 20s", found.screen.verdict)
    assert found.has("Quota", "team", "pods")


def test_deadlock_counts_the_updated_pods_and_dates_the_free_room() -> None:
    db = with_volumes(stateful_set("db", "2", "n1", "n2"), ZONE, "a", "b")
    parts = [pool("ab"), db, pod("other", "2", on="n1")]
    found = answer(parts, "simulate-upgrade sts/db --requests c:cpu=3")

    assert "after 1 of 2 pods" in found.screen.verdict
    assert found.has("Free", "by then", "2 cpu")
    assert "zone a" in found.screen.verdict + found.screen.rows["Needs"]
    assert "is deleted on" not in found.text  # no other pod takes the room


def test_room_that_the_rollout_has_not_changed_has_no_date() -> None:
    web = deployment("web", "3", "n1", workload_spec=SURGE)
    found = answer([pool("a"), web], "simulate-upgrade deploy/web")

    assert found.has("Free", "1 cpu")
    assert "by then" not in found.text


def test_competitor_is_named_in_its_row_and_keeps_the_timeline() -> None:
    parts = [pool("a"), stateful_set("db", "3", "n1"), pod("report", "3")]
    found = answer(parts, "simulate-upgrade sts/db")

    assert found.has("Why", "pod report", "n1")
    assert "is deleted on" in found.text


def test_scaling_in_git_has_a_diff_and_a_wait_after_the_cordon() -> None:
    web = deployment("web", "1", "n1")
    web[0]["metadata"]["labels"] = {"kustomize.toolkit.fluxcd.io/name": "shop"}
    parts = [pool("aa"), web, budget("web", "web", minAvailable=1), deployment("api", "1", "n1")]
    screen = answer(parts, "simulate-drain n1").screen
    scale = next(fix for fix in screen.fixes if "replicas" in fix.action)

    assert scale.commands == ["kubectl cordon n1"]
    assert scale.rows["In git"].startswith("change ")
    assert "+ replicas: 2" in scale.rows["In git"]
    assert "Kustomization shop" in scale.rows["Wait"]


@pytest.mark.parametrize(("cpu", "has_room"), [("1", True), ("3", False)])
def test_stuck_drain_says_that_the_other_pods_find_a_node_only_if_they_do(cpu, has_room) -> None:
    web = [*deployment("web", "1", "n1"), budget("web", "web", minAvailable=1)]
    parts = [pool("aa"), web, deployment("api", cpu, "n1"), pod("other", "2", on="n2")]

    assert ("find a node" in answer(parts, "simulate-drain n1").report["outlook"]) is has_room


def test_result_of_a_drain_comes_before_the_other_pods_that_a_fix_schedules() -> None:
    workloads = [*deployment("web", "2", "n1"), *deployment("api", "2", "")]
    others = [pod("other", "3", on="n2"), *deployment("small", "1", "n1")]
    parts = [pool("aa"), workloads, others]
    results = [fix.rows["Result"] for fix in answer(parts, "simulate-drain n1").screen.fixes]

    assert any(re.search(r"\(simulated\) .*api", text) for text in results), results


@pytest.mark.parametrize(
    "command", ["why new", "preempt new", "simulate-upgrade deploy/web", "simulate-drain n1"]
)
@pytest.mark.parametrize(
    ("version", "is_untested"), [("1.29", True), ("1.99", True), ("1.35", False)]
)
def test_untested_version_is_noted_in_the_footer(
    command: str, version: str, is_untested: bool
) -> None:
    parts = [pool("aa"), deployment("web", "1", "n1"), pod("new", "9")]
    found = answer(parts, f"{command} --k8s-version {version}")

    footer = found.text.partition("Read from ")[2]
    assert (f"untested Kubernetes {version}" in footer) is is_untested
    assert not found.has("Unsure", version)
