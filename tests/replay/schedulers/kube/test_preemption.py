"""Which pods would be evicted, and what is open about it."""

from collections.abc import Iterable, Sequence
from itertools import permutations

import pytest

from kschedx.model.api.release import Release, parse_release
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Preemption, PreemptionCandidate
from kschedx.replay.schedulers.kube.configuration import API_VERSION, KIND, parse_configuration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.builders import cluster, node, pod, pod_view

START = "2026-03-01T10:00:00Z"


def dry_run(waiting: PodView, *uids: str, version: str) -> Preemption:
    """On a full node with a pod of 1 cpu for each UID."""
    running = [
        pod(name, requests={"cpu": "1"}, node="n1", started=START, metadata={"uid": uid})
        for name, uid in zip("abcd", uids, strict=True)
    ]
    view = cluster(node("n1"), *running)
    preemption = KubeScheduler(parse_release(version)).attempt(waiting, view).preemption
    assert preemption is not None
    return preemption


def test_choice_among_equal_victims_is_reported_as_open_until_1_37() -> None:
    waiting = pod_view(requests={"cpu": "1"}, priority=1)

    (candidate,) = dry_run(waiting, "2", "1", "4", "3", version="1.37").candidates.values()

    assert [victim.name for victim in candidate.victims] == ["d"]
    assert [other.name for other in candidate.alternative_victims] == ["a", "b", "c"]


def test_no_other_pod_can_take_the_place_of_one_that_holds_the_host_port() -> None:
    spec = {"containers": [{"name": "main", "ports": [{"containerPort": 80, "hostPort": 80}]}]}
    holder, other = (pod(n, node="n1", started=START, spec=s) for n, s in (("a", spec), ("b", {})))
    view, waiting = cluster(node("n1"), holder, other), pod_view(priority=1, spec=spec)

    preemption = KubeScheduler(parse_release("1.37")).attempt(waiting, view).preemption

    (candidate,) = preemption.candidates.values()
    assert [victim.name for victim in candidate.victims] == ["a"]
    assert candidate.alternative_victims == ()


def test_victim_with_the_last_uid_is_chosen_from_1_38() -> None:
    waiting = pod_view(requests={"cpu": "1"}, priority=1)

    (candidate,) = dry_run(waiting, "2", "1", "4", "3", version="1.38").candidates.values()

    assert [victim.name for victim in candidate.victims] == ["c"]
    assert candidate.alternative_victims == ()


def test_no_node_is_nominated_if_an_unchecked_rule_may_reject_the_pod() -> None:
    profile = {"plugins": {"filter": {"enabled": [{"name": "Coscheduling"}]}}}
    configuration = parse_configuration(
        {"apiVersion": API_VERSION, "kind": KIND, "profiles": [profile]}
    )
    running = pod("a", requests={"cpu": "4"}, node="n1", started=START)
    waiting = pod_view(requests={"cpu": "1"}, priority=1)

    attempt = KubeScheduler(Release(37), configuration).attempt(
        waiting, cluster(node("n1"), running)
    )

    preemption = attempt.preemption
    assert preemption is not None
    assert (preemption.best_nodes, preemption.nominatable_nodes) == (("n1",), ())
    assert preemption.unknown_reason == (
        "whether pods are evicted depends on Coscheduling, not checked here"
    )


def outcome_of(sizes: Sequence[tuple[int, int]], cpu: int, slots: int) -> PreemptionCandidate:
    """Preempt on a node with 2 cpu, whose pods have these (millicores, priority) in this order."""
    running = [
        pod(
            f"p{place}-{size}",
            requests={"cpu": f"{size}m"},
            priority=priority,
            node="n1",
            started=START,
        )
        for place, (size, priority) in enumerate(sizes)
    ]
    view = cluster(node("n1", allocatable={"cpu": "2", "pods": str(slots)}), *running)
    waiting = pod_view(requests={"cpu": f"{cpu}m"}, priority=9)
    preemption = KubeScheduler(parse_release("1.37")).attempt(waiting, view).preemption
    return preemption.candidates["n1"]


def sizes_of(pods: Iterable[PodView]) -> set[int]:
    return {each.requests["cpu"] for each in pods}


@pytest.mark.parametrize(
    ("sizes", "cpu", "slots", "at_risk"),
    [
        ([(100, 0), (800, 0), (900, 0)], 350, 9, {800, 900}),
        ([(100, 0), (110, 0), (1590, 0)], 350, 9, {100, 110, 1590}),
        ([(160, 0), (740, 0), (900, 0)], 350, 9, {160, 740, 900}),
        ([(100, 0), (800, 0), (900, 0)], 350, 2, {100, 800, 900}),
        ([(900, 1), (100, 0), (300, 0), (500, 0)], 350, 9, {300, 500}),
    ],
    ids=["too small", "enough only together", "large enough", "no slot", "beside a higher pod"],
)
def test_tied_pods_are_named_just_if_some_order_evicts_them(sizes, cpu, slots, at_risk) -> None:
    outcomes = [outcome_of(order, cpu, slots) for order in permutations(sizes)]

    assert sizes_of(victim for each in outcomes for victim in each.victims) == at_risk
    for each in outcomes:
        assert sizes_of((*each.victims, *each.alternative_victims)) == at_risk
