"""The quick ways to ask where a pod would be scheduled agree with a whole attempt."""

import pytest

from kschedx.replay.simulate.placing import best_node
from tests.builders import cluster, node, pod, setup

SPREAD = {
    "maxSkew": 1,
    "topologyKey": "zone",
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"app": "web"}},
}


@pytest.mark.parametrize(
    ("roomy", "expected"),
    [
        ([], ""),
        ([("a", "4")], ""),  # the spread forbids it
        ([("a", "4"), ("b", "4")], "roomy-1"),
        ([("b", "4"), ("b", "4")], "roomy-0"),
        ([("b", "4"), ("b", "16")], "roomy-1"),  # the scores decide
    ],
)
def test_best_node_of_a_large_cluster_is_a_winner_of_the_whole_attempt(roomy, expected):
    web = {"app": "web"}
    small = (
        node(f"n{n}", labels={"zone": "ab"[n % 2]}, allocatable={"cpu": "1"}) for n in range(500)
    )
    large = (
        node(f"roomy-{n}", labels={"zone": zone}, allocatable={"cpu": cpu})
        for n, (zone, cpu) in enumerate(roomy)
    )
    waiting = pod(labels=web, requests={"cpu": "2"}, spec={"topologySpreadConstraints": [SPREAD]})
    view = cluster(*small, *large, pod("running", labels=web, node="n0"), waiting)
    scheduler = setup().scheduler

    assert best_node(view.view(waiting), view, scheduler) == expected
    assert expected in (scheduler.attempt(view.view(waiting), view).best_nodes or ("",))
