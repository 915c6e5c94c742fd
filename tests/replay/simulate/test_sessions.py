"""Rollouts in clusters in which Volcano decides about some of the pods."""

from typing import Any

from kschedx.answers.question.setup import Setup, set_up
from kschedx.answers.rollouts.upgrade import simulate_upgrade
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.replay.schedulers.volcano.configuration import parse_text
from kschedx.replay.schedulers.volcano.scheduler import VolcanoScheduler
from tests.replay.simulate.clusters import (
    Raw,
    cluster,
    deployment,
    node,
    options,
    pod,
    stateful_set,
    workload,
)

VOLCANO: Raw = {"schedulerName": "volcano"}


def batch_object(kind: str, name: str, spec: Raw, status: Raw) -> Raw:
    return {
        "apiVersion": "scheduling.volcano.sh/v1beta1",
        "kind": kind,
        "metadata": {
            "name": name,
            "uid": name,
            "namespace": ("default" if kind == "PodGroup" else ""),
        },
        "spec": spec,
        "status": status,
    }


QUEUE = batch_object("Queue", "default", {"weight": 1}, {"state": "Open"})


def gang(name: str, cpu: str) -> list[Raw]:
    """One pod that waits for Volcano."""
    waiting = pod(name, cpu, **VOLCANO)
    waiting["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": name}
    spec = {"minMember": 1, "queue": "default"}
    return [waiting, batch_object("PodGroup", name, spec, {"phase": "Inqueue"})]


def report(*parts: Any, setup: Setup | None = None) -> RolloutReport:
    """The rollout of "web"."""
    snapshot = cluster(QUEUE, *parts)
    change = [with_restart(workload(snapshot, "web"))]
    return simulate_upgrade(snapshot, change, setup or set_up(), options())


def test_volcano_places_the_pods_of_its_workloads() -> None:
    found = report(node("a"), node("b"), deployment("web", "1", "a", "b", **VOLCANO))

    assert found.outcome is ChangeOutcome.COMPLETES
    assert found.scheduler == "Volcano 1.15"
    assert "Volcano 1.15 decides once a second, after kube-scheduler, and takes the first of " in (
        "\n".join(found.assumptions)
    )


def test_rollout_under_volcano_deadlocks_without_free_capacity() -> None:
    found = report(node("a", "3"), deployment("web", "1600m", "a", **VOLCANO))

    assert found.outcome is ChangeOutcome.STUCK
    assert found.worst.reason.endswith("0 of 1 node: 1 insufficient cpu")
    assert found.policies == ()


def test_waiting_gang_may_take_the_capacity_before_the_replacement_exists() -> None:
    found = report(node("a", "2"), stateful_set("web", "2", "a", **VOLCANO), gang("train", "2"))

    assert found.outcome is ChangeOutcome.AT_RISK
    assert [competitor.pod for competitor in found.worst.thieves] == ["default/train"]


def test_rollout_under_kube_scheduler_names_pending_volcano_pods_without_simulating_them() -> None:
    found = report(node("a", "2"), stateful_set("web", "2", "a"), gang("train", "2"))

    assert found.outcome is ChangeOutcome.COMPLETES
    assert (
        "default/train waits for Volcano 1.15 and takes none of the freed room" in found.assumptions
    )


PREEMPTING = """
actions: "enqueue, allocate, preempt, reclaim, backfill"
tiers:
- plugins: [{name: priority}, {name: gang}, {name: conformance}]
- plugins: [{name: drf}, {name: predicates}, {name: proportion}, {name: nodeorder}]
"""


def test_simulation_ends_if_replacements_evict_each_other_forever() -> None:
    """This happens where the fixes are tried."""
    kube = set_up()
    preempting = VolcanoScheduler(parse_text(PREEMPTING))
    setup = Setup(kube.server_release, kube.scheduler, {"volcano": preempting})
    web = deployment("web", "2", "a", "a", "b", **VOLCANO)

    found = report(
        node("a", "5"), node("b", "5"), web, gang("g0", "3"), gang("g1", "1"), setup=setup
    )

    assert found.outcome is ChangeOutcome.STUCK
