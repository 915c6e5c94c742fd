"""A fix names one limit for a request, or none."""

import pytest

from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.trials.request_limits import highest_request_rows
from kschedx.base.record import replace
from kschedx.base.work import MAX_EXTRA_WORK, charge_work
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.views.cluster_view import ClusterView
from tests.advice.cards import why
from tests.builders import node, pod, setup, snapshot
from tests.replay.simulate import clusters

CUT = LowerRequest("cpu", 4000, 2900, "main")


@pytest.mark.parametrize(
    ("cut", "expected"),
    [(CUT, ["up to 2930m would fit too"]), (replace(CUT, replaces_default=True), [])],
)
def test_request_that_replaces_a_default_gets_no_second_limit(cut, expected):
    stored = snapshot(node("a"), pod("wanted", requests={"cpu": "4"}))
    cluster = ClusterView.of(stored, setup().scheduler.accounting)
    (wanted,) = stored.all(Pod).values()

    rows = highest_request_rows(
        (cut,), lambda edits: edits[0].after <= 2930, lambda _: None, wanted, cluster
    )

    assert [row.text for row in rows] == expected


@pytest.mark.parametrize(
    ("cost", "trial_count", "expected"),
    [(MAX_EXTRA_WORK // 16, 8, ["up to 1034m would fit too"]), (MAX_EXTRA_WORK // 3, 2, [])],
)
def test_search_for_the_limit_ends_as_soon_as_it_cannot_finish(cost, trial_count, expected):
    stored = snapshot(node("a"), pod("wanted", requests={"cpu": "4"}))
    cluster = ClusterView.of(stored, setup().scheduler.accounting)
    (wanted,) = stored.all(Pod).values()
    trials = []

    def is_enough(edits):
        trials.append(edits)
        charge_work(cost)
        return edits[0].after <= 1034

    cut = LowerRequest("cpu", 3000, 1000, "main")
    rows = list(highest_request_rows((cut,), is_enough, lambda _: None, wanted, cluster))

    assert ([row.text for row in rows], len(trials)) == (expected, trial_count)


def test_amount_that_would_fit_does_so_for_the_old_pods_of_on_delete_too():
    """Each pod needs a node of its own. The waiting pod could have 4 cpu, but the old one not."""
    apart = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": HOSTNAME}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}}
    on_delete = {"updateStrategy": {"type": "OnDelete"}}
    _, old_pod, _ = clusters.stateful_set("db", "1", "n1", "", affinity=affinity)
    item, _, new_pod = clusters.stateful_set(
        "db", "32", "n1", "", workload_spec=on_delete, affinity=affinity
    )
    item["status"]["updateRevision"] = "db-new"
    new_pod["metadata"]["labels"] = {"app": "db", "controller-revision-hash": "db-new"}
    nodes = clusters.node("n1", "3"), clusters.node("n2", "4")

    card = why([*nodes, item, old_pod, new_pod], "sts/db")

    assert "up to 3 cpu would fit too" in card.fix("lower-request+recreate-pods").text
    assert card.fix("add-node").action.startswith("Add 2 nodes")
