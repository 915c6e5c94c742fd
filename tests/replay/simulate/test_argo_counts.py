"""The sizes of a Rollout's ReplicaSets, as in upstream's tests in utils/replicaset."""

import pytest

from kschedx.replay.simulate.controllers.argo_rollouts.counts import canary_counts
from kschedx.replay.simulate.controllers.argo_rollouts.state import (
    ObservedRollout,
    ReplicaSetCounts,
    UpdateState,
)
from kschedx.replay.simulate.controllers.argo_rollouts.sync import Sync
from tests.replay.simulate.argo_clusters import ROUTED, canary, rollout
from tests.replay.simulate.clusters import cluster, workload


def moment_of(strategy, replicas, new, stable, older=0, **state):
    """`new` and `stable` are the (replicas, available pods) of these ReplicaSets."""
    item = workload(cluster(rollout(strategy, "1", replicas=replicas)), "web")
    sizes = {"older": (older, older), "old": stable, "new": new}
    sets = tuple(ReplicaSetCounts(name, *size, size[0]) for name, size in sizes.items())
    return ObservedRollout(
        item, UpdateState(**{"stable_hash": "old", "current_hash": "new", **state}), sets, sets[-1]
    )


# The figures of TestCalculateReplicaCountsForCanary. Each row has (replicas, weight, maxSurge,
# maxUnavailable), the new and the stable ReplicaSet, other settings, and their next sizes.
SYNCS = [
    ((10, 100, 3, 0), (6, 3), (7, 8), {}, (6, 7)),
    ((10, 20, 2, 0), (0, 0), (10, 10), {}, (2, 10)),
    ((10, 20, "20%", 0), (0, 0), (10, 10), {}, (2, 10)),
    ((10, 20, "20%", 0), (2, 2), (10, 10), {}, (2, 8)),
    ((10, 30, 2, 0), (0, 0), (10, 10), {}, (2, 10)),
    ((10, 20, 0, 2), (0, 0), (10, 10), {}, (0, 8)),
    ((10, 20, 0, "20%"), (0, 0), (10, 10), {}, (0, 8)),
    ((10, 30, 0, 2), (0, 0), (10, 10), {}, (0, 8)),
    ((10, 50, 2, 1), (0, 0), (10, 10), {}, (2, 9)),
    ((10, 0, 1, 1), (1, 1), (10, 10), {}, (0, 10)),
    ((10, 100, 1, 1), (10, 10), (1, 1), {}, (10, 0)),
    ((1, 20, 1, 0), (0, 0), (1, 1), {}, (1, 1)),
    ((1, 90, 1, 0), (0, 0), (1, 1), {}, (1, 1)),
    ((1, 49, 0, 1), (0, 0), (1, 1), {}, (0, 1)),
    ((1, 51, 0, 1), (0, 0), (1, 1), {}, (0, 0)),
    ((1, 51, 0, 1), (0, 0), (0, 0), {}, (1, 0)),
    ((10, 30, 1, 0), (0, 0), (1, 1), {"older": 3}, (1, 7)),
    ((10, 30, 0, 3), (4, 4), (8, 5), {}, (3, 7)),
    ((10, 100, 1, 0), (10, 8), (10, 2), {}, (9, 2)),
    ((10, 30, 0, 1), (4, 2), (8, 6), {"older": 3}, (4, 8)),
    ((10, 5, 0, 1), (0, 0), (10, 10), {}, (0, 9)),
    ((10, 5, 0, 1), (0, 0), (9, 9), {}, (1, 9)),
    ((10, 10, "0%", "0%"), (0, 0), (10, 10), {}, (0, 9)),
    ((1, 100, 0, 0), (0, 0), (1, 1), {"routed": True, "scale": {"replicas": 9}}, (9, 1)),
    ((4, 100, 0, 0), (0, 0), (4, 4), {"routed": True, "scale": {"weight": 200}}, (8, 4)),
    (
        (10, 20, "20%", 0),
        (0, 0),
        (10, 10),
        {"routed": True, "scale": {"replicas": 9, "weight": 100, "matchTrafficWeight": True}},
        (2, 10),
    ),
    ((10, 20, "20%", 0), (0, 0), (10, 10), {"scale": {"replicas": 9, "weight": 100}}, (2, 10)),
    ((4, 100, 1, 0), (0, 0), (4, 1), {}, (1, 4)),
    ((3, 99, 0, 2), (0, 0), (3, 3), {}, (0, 1)),
    ((3, 99, 0, 2), (0, 0), (1, 1), {}, (2, 1)),
    ((4, 100, 1, 0), (1, 1), (4, 1), {}, (1, 3)),
    ((4, 0, 1, 0), (4, 4), (0, 0), {}, (4, 1)),
    ((4, 0, 1, 0), (4, 4), (1, 0), {}, (4, 1)),
    ((4, 0, 1, 0), (4, 4), (1, 1), {}, (3, 1)),
    ((4, 1, 4, 4), (0, 0), (4, 4), {"promote_full": True}, (4, 0)),
    ((4, 1, 3, 0), (0, 0), (4, 4), {"promote_full": True}, (3, 4)),
    (
        (1, 0, 0, 0),
        (1, 1),
        (1, 1),
        {"routed": True, "abort": True, "abortScaleDownDelaySeconds": 0, "scale": {"replicas": 1}},
        (1, 1),
    ),
    (
        (1, 0, 0, 0),
        (1, 1),
        (1, 1),
        {"routed": True, "abort": True, "abortScaleDownDelaySeconds": 30, "scale": {"replicas": 1}},
        (0, 1),
    ),
    ((10, 5, 0, 0), (0, 0), (10, 10), {"routed": True, "minPodsPerReplicaSet": 2}, (2, 10)),
    (
        (1, 100, 0, 0),
        (0, 0),
        (1, 1),
        {"routed": True, "promote_full": True, "minPodsPerReplicaSet": 2},
        (1, 1),
    ),
]


@pytest.mark.parametrize(("numbers", "new", "stable", "settings", "expected"), SYNCS)
def test_next_sizes_have_upstreams_figures(numbers, new, stable, settings, expected):
    replicas, weight, surge, unavailable = numbers
    stated = {**settings, "maxSurge": surge, "maxUnavailable": unavailable}
    state = {key: stated.pop(key) for key in ("older", "abort", "promote_full") if key in stated}
    step = {"setWeight": weight, "setCanaryScale": stated.pop("scale", None)}
    stated |= ROUTED if stated.pop("routed", False) else {}
    moment = moment_of(canary(step, **stated), replicas, new, stable, **state)

    assert canary_counts(moment, None) == expected


# The figures of TestApproximateWeightedNewStableReplicaCounts, by (replicas, maxSurge). Each one is
# WEIGHT:NEW+STABLE.
TARGETS = {
    (0, 0): "0:0+0 50:0+0 100:0+0",
    (0, 1): "0:0+0 50:0+0 100:0+0",
    (1, 0): "0:0+1 1:0+1 49:0+1 50:1+0 99:1+0 100:1+0",
    (1, 1): "0:0+1 1:1+1 49:1+1 50:1+1 99:1+1 100:1+0",
    (2, 0): "0:0+2 1:1+1 50:1+1 99:1+1 100:2+0",
    (2, 1): "0:0+2 1:1+2 50:1+1 99:2+1 100:2+0",
    (3, 0): "10:1+2 25:1+2 33:1+2 34:1+2 49:1+2 50:2+1",
    (3, 1): "10:1+3 25:1+3 33:1+2 34:1+2 49:2+2 50:2+2",
    (
        10,
        1,
    ): "0:0+10 100:10+0 0:0+10 1:1+10 18:2+9 19:2+9 20:2+8 23:2+8 24:3+8 25:3+8 99:10+1 100:10+0",
    (10, 0): "1:1+9 14:1+9 15:2+8 16:2+8 99:9+1",
}


@pytest.mark.parametrize(
    ("replicas", "surge", "figures"),
    [(*numbers, each) for numbers, row in TARGETS.items() for each in row.split()],
)
def test_target_of_a_weight_has_upstreams_figures(replicas, surge, figures):
    weight, _, expected = figures.partition(":")
    # From empty ReplicaSets, one sync goes all the way to the target.
    moment = moment_of(canary(int(weight), maxSurge=surge), replicas, (0, 0), (0, 0))

    assert "{}+{}".format(*canary_counts(moment, None)) == expected


# The figures of TestNewRSNewReplicasWitPreviewReplicaCount: 10 replicas and a preview of 1. Its
# case with an outdated currentPodHash is left out: `restarted` updates that hash before any sync.
@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ({}, 10),
        ({"active_service_hash": "new"}, 10),
        ({"active_service_hash": "old", "past_preview": True}, 10),
        ({"active_service_hash": "old"}, 1),
        ({"active_service_hash": "old", "promote_full": True}, 10),
    ],
)
def test_preview_has_upstreams_figures(state, expected):
    strategy = {"blueGreen": {"activeService": "web", "previewReplicaCount": 1}}
    sync = Sync(moment_of(strategy, 10, (0, 0), (10, 10), **state), {}, 0, goes_on=False)
    sync.run()

    assert dict(sync.writes)["new"] == expected
