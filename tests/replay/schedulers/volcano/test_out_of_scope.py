"""What kschedx does not replay of Volcano is named, never passed over."""

from __future__ import annotations

import pytest

from kschedx.replay.schedulers.volcano.configuration import parse_text
from kschedx.replay.schedulers.volcano.scheduler import VolcanoScheduler
from tests.conformance.volcano import Object, cluster_of
from tests.replay.schedulers.volcano.objects import gang, node, queue

BIG = gang("big", "9")


def changed(name: str, **spec: object) -> list[Object]:
    """The gang with more in its PodGroup."""
    group, *pods = gang(name, "1")
    return [{**group, "spec": {**group["spec"], **spec}}, *pods]


CASES = {
    "a network topology": (
        changed("train", networkTopology={"mode": "hard", "highestTierAllowed": 1}),
        "",
        "network topologies (HyperNodes)",
    ),
    "sub-groups": (
        changed("train", subGroupPolicy=[{"name": "half", "subGroupSize": 1}]),
        "",
        "sub-groups",
    ),
    "a queue below another": ([queue("child", parent="q")], "", "queues below other queues"),
    "gangpreempt": ([], 'actions: "allocate, gangpreempt"', "gangpreempt"),
    "gangreclaim": ([], 'actions: "allocate, gangreclaim"', "gangreclaim"),
    "a plugin": ([], "tiers: [{plugins: [{name: numaaware}]}]", "numaaware"),
}


@pytest.mark.parametrize(("objects", "configuration", "name"), CASES.values(), ids=CASES)
def test_unmodelled_feature_is_named(objects: list[Object], configuration: str, name: str) -> None:
    scheduler = VolcanoScheduler(parse_text(configuration))
    batch = scheduler.run_batch_session(cluster_of([node("n1"), queue("q"), *objects]))

    assert batch.not_modelled == (name,)
    assert batch.unmodelled_blocking_features == (name,)


def test_pods_that_a_gang_action_may_evict_are_not_called_safe() -> None:
    cluster = cluster_of([node("n1"), queue("q"), *gang("runs", "3", on="n1"), *gang("big", "2")])
    tiers = "tiers: [{plugins: [{name: gang}]}]"

    def victims(actions: str) -> list[str]:
        scheduler = VolcanoScheduler(parse_text(f'actions: "{actions}"\n{tiers}'))
        return [victim.pod for victim in scheduler.search_victims("ml/big", cluster).victims]

    assert victims("allocate") == ["ml/runs-worker-0"]
    assert victims("allocate, gangpreempt") == []
